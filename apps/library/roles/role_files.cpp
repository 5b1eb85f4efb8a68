#include "synod/apps/library/roles/role_files.hpp"

#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/apps/library/roles/role_runtime.hpp"

namespace synod {

void open_role_file(basic_role& owner, const std::string& kind, const std::string& name,
                    const std::function<caf::error()>& open) {
  auto& runtime = role_runtime::of(owner);
  if (runtime.has_file(kind, name)) // Opening the file again would cut off a write in flight.
    throw std::logic_error{fmt::format("the role has two {}s with the name '{}'", kind, name)};
  if (runtime.context().tenure)
    throw std::logic_error{"a singleton cannot have " + kind + "s, because they would stay on one node"};
  if (runtime.lifecycle()->has_started())
    throw std::logic_error{"opening the " + kind + " blocks, so make it a member of the role"};
  if (name.empty() || name.starts_with('.') || name.find('/') != name.npos || name.ends_with(".checkpoint")
      || name.ends_with(unfinished_suffix))
    throw std::invalid_argument{kind + ": expected a file name without a directory, .checkpoint or .new, found '" + name + "'"};
  if (auto failure = open())
    throw start_error{text_of(failure), failure == caf::sec::invalid_argument};
  runtime.add_file(kind, name);
}

/// A retry has no `subject`, so that the warning appears once.
void write_role_file(basic_role& owner, const char* subject, disk_work write, std::function<void()> on_written) {
  auto on_done = [&owner, subject, write, then = std::move(on_written)](const caf::error& failure) {
    if (!failure)
      return then();
    if (!is_disk_full(failure))
      throw error{text_of(failure)};
    if (subject)
      owner.log().warn("{} waits for disk space: {}", subject, text_of(failure));
    owner.after(std::chrono::seconds{1}, [&owner, write, then] { write_role_file(owner, nullptr, write, then); });
  };
  auto& runtime = role_runtime::of(owner);
  runtime.lifecycle()->when_started([&runtime, work = std::move(write), on_done] {
    runtime.context().environment->files().submit(work.lane, work.run,
                                                  {caf::actor_cast<caf::actor>(&runtime.lifecycle()->self()), on_done});
  });
}

} // namespace synod
