#include "synod/apps/library/roles/stored.hpp"

#include "synod/actors/node/storage/data_directory.hpp"
#include "synod/actors/role/diagnostics/error_text.hpp"
#include "synod/actors/role/records/durable_message.hpp"
#include "synod/apps/library/layout_builder.hpp"
#include "synod/apps/library/roles/role_files.hpp"
#include "synod/apps/library/roles/role_runtime.hpp"

namespace synod {

namespace {

/// With the largest value, two copies still fit into a message file.
constexpr size_t max_layout_bytes = durable_message_limit_bytes / 2 - basic_stored::max_bytes - copy_unit_bytes;

void check_stored_size(const std::string& bytes, const std::filesystem::path& path) {
  if (bytes.size() > basic_stored::max_bytes)
    throw std::length_error{fmt::format("the stored value '{}' has {} bytes, expected at most {}", path.filename().string(),
                                        bytes.size(), basic_stored::max_bytes)};
}

/// The layout of the value's type, and the encoded value. The bytes alone could be valid for another type, with another meaning.
using described_value = std::pair<std::string, std::string>;

caf::error write_stored(disk& files, const std::filesystem::path& path, const described_value& value) {
  auto bytes = encoding::encode(value);
  builder<schema::StoredValue> content{bytes.size() + 64};
  content->setBytes(as_data(bytes));
  return write_in_place(files, path, content.finish().content());
}

/// Leaves `value` unchanged if the file does not exist. Throws `decode_error`.
caf::error read_stored(disk& files, const std::filesystem::path& path, described_value& value) {
  if (auto failure = files.make_directory(path.parent_path()))
    return failure;
  auto names = files.list(path.parent_path());
  if (!names || !std::ranges::contains(*names, path.filename().string()))
    return names ? caf::error{} : names.error();
  auto content = read_message<schema::StoredValue>(files, path);
  if (!content)
    return content.error();
  value = encoding::decode<described_value>(view((*content)->getBytes()));
  return caf::none;
}

} // namespace

basic_stored::basic_stored(basic_role& owner) : owner_{owner}, callbacks_{role_runtime::of(owner).new_callback_list()} {}

void basic_stored::open(const std::string& name, const encoding::type_facts& type, std::string initial,
                        const std::function<void(std::string_view)>& decode) {
  auto& context = role_runtime::of(owner_).context();
  auto& files = context.environment->files();
  path_ = context.environment->data_directory() / context.role / name;
  check_stored_size(initial, path_);
  layout_builder described{1, {}};
  described.add_stored_value(type);
  layout_ = described.text();
  if (layout_.size() > max_layout_bytes)
    throw std::length_error{"the type of the stored value '" + name + "' has too many fields; split the value"};
  if (data_directory::is_node_file(context.role))
    throw std::logic_error{"a file of the node has the name '" + context.role
                           + "', so rename the role to give it a stored value"};
  open_role_file(owner_, "stored value", name, [&]() -> caf::error {
    described_value found{layout_, std::move(initial)};
    try {
      if (auto failure = read_stored(files, path_, found))
        return failure;
      if (auto conflict = layout_conflict(layout_, found.first, "the file", layout::scope::all))
        throw decode_error{*conflict};
      decode(found.second);
    } catch (const decode_error& why) {
      return invalid_input(path_.string() + ": holds a value of another type: " + why.what());
    }
    // A killed process may have left the value or its file name unsynced. This write also repairs a damaged copy.
    auto failure = write_stored(files, path_, {layout_, found.second});
    return failure ? failure : files.sync_directory(path_.parent_path());
  });
}

void basic_stored::store(std::string bytes, std::function<void()> on_durable) {
  role_runtime::of(owner_).lifecycle()->check_thread("a stored value");
  check_stored_size(bytes, path_);
  if (on_durable && callbacks_.size() >= max_callbacks)
    throw std::length_error{fmt::format("{} callbacks of the stored value '{}' wait for the disk; accept less work meanwhile",
                                        callbacks_.size(), path_.filename().string())};
  if (on_durable)
    callbacks_.push_back(std::move(on_durable));
  unwritten_ = std::move(bytes);
  if (!is_writing_)
    write_next();
}

void basic_stored::write_next() {
  is_writing_ = unwritten_.has_value();
  if (!is_writing_)
    return;
  auto write = [&files = role_runtime::of(owner_).context().environment->files(), path = path_,
                value = described_value{layout_, *std::exchange(unwritten_, std::nullopt)}] {
    return write_stored(files, path, value);
  };
  write_role_file(owner_, "a stored value", {disk::lane::background, write}, [this, covered = callbacks_.size()] {
    for (size_t i = 0; i < covered; ++i) {
      auto callback = std::move(callbacks_.front());
      callbacks_.pop_front();
      callback();
    }
    write_next();
  });
}

} // namespace synod
