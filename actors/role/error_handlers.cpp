#include "synod/actors/role/error_handlers.hpp"

#include "synod/actors/role/internal/error_text.hpp"
#include "synod/actors/role/internal/hosted_flag.hpp"
#include "synod/actors/role/internal/message_types.hpp"

#include <spdlog/spdlog.h>

#include <mutex>
#include <set>
#include <utility>

namespace synod {

namespace {

/// A template, because each slot's commander installs a handler, and a nested `std::function` would cost a second allocation.
template <class Fatal>
void stop_on_exception(caf::scheduled_actor& self, Fatal fatal) {
  self.set_exception_handler([fatal = std::move(fatal)](caf::scheduled_actor* by, std::exception_ptr& thrown) -> caf::error {
    fatal(std::string{by->name()} + ": " + text_of(thrown));
    return caf::sec::runtime_error;
  });
}

} // namespace

void install_error_handlers(caf::scheduled_actor& self, environment_ptr environment) {
  install_error_handlers(self, [environment = std::move(environment)](const std::string& why) { environment->fatal(why); });
}

void install_child_error_handlers(caf::scheduled_actor& self, environment_ptr environment) {
  stop_on_exception(self, [environment = std::move(environment)](const std::string& why) { environment->fatal(why); });
}

void install_error_handlers(caf::scheduled_actor& self, std::function<void(const std::string& why)> fatal) {
  // caf::drop would reply with an error, which stops a sender that has no error handler.
  self.set_default_handler([](caf::scheduled_actor*, caf::message_view&) -> caf::result<caf::message> { return caf::message{}; });
  // Such an error means that a receiver could not handle a message. This role does not depend on that message.
  self.set_error_handler([](caf::scheduled_actor*, caf::error&) {});
  self.set_exit_handler([](caf::scheduled_actor* by, caf::exit_msg& exit_message) {
    if (exit_message.source == by->address()) // CAF uses the receiver's address as the source of an anonymous exit message.
      by->quit(exit_message.reason);
  });
  stop_on_exception(self, std::move(fatal));
}

actor_host::actor_host(caf::scheduled_actor& self, environment_ptr environment) : host_environment_{std::move(environment)} {
  self.setf(hosted_flag);
  self.set_exception_handler(
    [](caf::scheduled_actor*, std::exception_ptr& thrown) { return caf::make_error(caf::sec::runtime_error, text_of(thrown)); });
}

void actor_host::check_types(caf::mailbox_element& incoming) const {
  auto* sender = incoming.sender ? dynamic_cast<actor_host*>(incoming.sender->get()) : nullptr;
  if (!sender || sender->host_environment_ == host_environment_)
    return;
  auto problem = check_sendable(host_environment_->system(), incoming.copy_content_to_message());
  if (!problem)
    return;
  static std::mutex mutex;
  static std::set<std::string> reported;
  if (std::lock_guard guard{mutex}; reported.insert(text_of(problem)).second)
    host_environment_->log().error("a message would be lost between hosts: {}", text_of(problem));
}

} // namespace synod
