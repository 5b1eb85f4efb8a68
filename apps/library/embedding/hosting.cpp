#include "synod/apps/library/embedding/hosting.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/library/embedding/cluster_source.hpp"

namespace synod {

node_options node_options_of(const node_program_options& given) {
  node_options options{{}, given.config_file, given.node, given.data_directory, given.secret_file, given.exports_state};
  options.handles_crashes = true;
  options.group = given.group;
  return options;
}

process_options process_options_of(const embedding_options& given) {
  return {.logger = given.logger, .on_fatal = given.on_fatal, .client = given.client};
}

process_options process_options_of(const node_options& given) {
  auto options = process_options_of(static_cast<const embedding_options&>(given));
  options.node = is_alone(given) ? "" : given.name;
  if (given.on_leader)
    options.service.report_leader = [notify = given.on_leader, log = logger_or_none(given.logger)](auto& leader) {
      try {
        notify(leader);
      } catch (...) {
        log->error("on_leader has thrown: {}", text_of(std::current_exception()));
      }
    };
  return options;
}

std::function<void(const std::string&)> once_only(std::function<void(const std::string&)> on_fatal) {
  if (!on_fatal)
    return {};
  return [on_fatal = std::move(on_fatal), was_called = std::make_shared<std::atomic<bool>>(false)](const std::string& why) {
    if (!was_called->exchange(true))
      on_fatal(why);
  };
}

} // namespace synod
