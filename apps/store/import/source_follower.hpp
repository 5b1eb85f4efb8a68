// The steps of `synod-ctl import --follow`.
#pragma once

#include "synod/apps/store/import/live_copy.hpp"
#include "synod/apps/store/import/operator_input.hpp"

namespace synod::ctl {

/// Copies and verifies all keys, follows their changes until the operator requests the pause, and then completes the copy.
class source_follower {
public:
  /// Never expires in practice, because Redis would then acknowledge writes that Synod lacks.
  static constexpr std::chrono::years final_pause{10};

  struct settings {
    /// Opens a further connection to the source. Its errors start with the argument.
    std::function<std::unique_ptr<redis_client>(const std::string&)> connect;
    std::optional<uint32_t> database;    ///< `nullopt` for all
    bool may_overwrite;                  ///< whether Synod may have keys at the start
    std::chrono::seconds max_last_round; ///< the length of the pause until the copy is complete
  };

  /// Starts to track changes. Throws `import_failure` if the source cannot be followed.
  source_follower(redis_client& source, redis_client& target, import_report& report, settings options);

  /// Returns when the copy is exact and the source is paused. Otherwise lifts the pause and throws `import_failure`.
  void run();

private:
  using clock = std::chrono::steady_clock;

  std::unique_ptr<redis_client> connect(const std::string& name);
  void poll();
  void prepare_target();
  void follow_until_request();
  void catch_up();
  void pause_and_complete();
  void lift_pause();
  void set_background_work(const std::function<void()>& work);

  redis_client& source_;
  redis_client& target_;
  import_report& report_;
  settings settings_;
  source_monitor monitor_;
  change_tracker tracker_;
  key_copier copier_;
  live_copy copy_;
  std::optional<operator_input> input_;
  bool may_be_paused_ = false;
};

} // namespace synod::ctl
