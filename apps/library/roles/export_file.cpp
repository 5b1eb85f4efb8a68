#include "synod/apps/library/roles/export_file.hpp"

#include "synod/apps/library/roles/checkpointed_file.hpp"
#include "synod/apps/library/roles/role_files.hpp"
#include "synod/apps/library/roles/role_runtime.hpp"

namespace synod {

std::filesystem::path export_path(const std::filesystem::path& data_directory, const std::string& role, const std::string& name) {
  return data_directory / "exports" / role / name;
}

export_file::export_file(basic_role& owner, const std::string& name)
  : owner_{owner}, on_durable_{role_runtime::of(owner).new_callback_list()} {
  auto& context = role_runtime::of(owner).context();
  auto& host = *context.environment;
  file_ = std::make_shared<checkpointed_file>(host.files(), export_path(host.data_directory(), context.role, name));
  open_role_file(owner, "export file", name, [this] { return file_->open(); });
  last_position_ = file_->last_position();
}

void export_file::append(std::string bytes, const position& last, std::function<void()> on_durable) {
  role_runtime::of(owner_).lifecycle()->check_thread("an export_file");
  if (!on_durable_.empty())
    throw std::logic_error{"an export_file can have only one unfinished append; start the next one in or after its callback"};
  on_durable_.push_back(std::move(on_durable));
  auto write = [file = file_, content = std::make_shared<const std::string>(std::move(bytes)), last] {
    return file->append(*content, last);
  };
  write_role_file(owner_, "an export", {disk::lane::bulk, write}, [this, last] {
    last_position_ = last;
    if (auto callback = std::move(std::exchange(on_durable_, {}).front()))
      callback();
  });
}

} // namespace synod
