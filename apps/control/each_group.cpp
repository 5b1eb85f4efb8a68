#include "synod/apps/control/each_group.hpp"

#include "synod/apps/control/changes.hpp"
#include "synod/apps/control/table.hpp"

#include "synod/apps/library/command_line/command_line.hpp"

#include <nlohmann/json.hpp>

#include <iostream>
#include <numeric>
#include <sstream>

namespace synod::ctl {

namespace {

/// Sends the output of a stream to `target` while this object lives, with a prefix before each line.
class redirection : std::streambuf {
public:
  redirection(std::ostream& stream, std::streambuf* target, std::string prefix)
    : stream_{stream}, original_{stream.rdbuf(this)}, target_{target}, prefix_{std::move(prefix)} {}
  ~redirection() override {
    auto state = stream_.rdstate(); // `rdbuf` forgets a failed write.
    stream_.rdbuf(original_);
    stream_.setstate(state);
  }

private:
  int_type overflow(int_type next) override {
    if (std::exchange(is_at_start_, next == '\n'))
      target_->sputn(prefix_.data(), static_cast<std::streamsize>(prefix_.size()));
    return target_->sputc(static_cast<char>(next));
  }
  int sync() override { return target_->pubsync(); }

  std::ostream& stream_;
  std::streambuf* original_;
  std::streambuf* target_;
  std::string prefix_;
  bool is_at_start_ = true;
};

} // namespace

std::vector<unsigned> all_groups(const cluster& file) {
  std::vector<unsigned> all(file.group_count);
  std::iota(all.begin(), all.end(), 0u);
  return all;
}

int run_for_each(const std::vector<unsigned>& groups, bool json, const std::function<int(unsigned group)>& command) {
  auto worst = exit_status::clean;
  auto objects = nlohmann::json::array();
  for (auto group : groups) {
    if (was_interrupted()) {
      worst = std::max(worst, failure("interrupted before group " + std::to_string(group) + "; repeat the command"));
      break;
    }
    auto prefix = "group " + std::to_string(group) + ": ";
    std::stringbuf printed;
    const redirection errors{std::cerr, std::cerr.rdbuf(), prefix};
    const redirection output{std::cout, json ? &printed : std::cout.rdbuf(), json ? "" : prefix};
    worst = std::max(worst, command(group));
    if (json) { // A command prints no object after bad arguments.
      objects.push_back(printed.view().empty() ? nlohmann::json{{"done", false}} : nlohmann::json::parse(printed.view()));
      objects.back()["group"] = group;
    }
  }
  if (json)
    std::cout << json_text(objects) << std::endl;
  return worst;
}

} // namespace synod::ctl
