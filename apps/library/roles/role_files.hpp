// The rules that all files of a user's role share.
#pragma once

#include "synod/apps/library/roles/role.hpp"

namespace synod {

/// Runs `open` for the file with this name, if the role may have it. Throws `std::logic_error` otherwise, and `start_error` if
/// `open` fails. Errors use `kind`, such as "export file".
void open_role_file(basic_role& owner, const std::string& kind, const std::string& name, const std::function<caf::error()>& open);

/// Runs `write` in a thread of the disk, and then `on_written` as a handler of the role. While the disk is full, warns that
/// `subject` waits, and tries again each second. Any other failure stops the node.
void write_role_file(basic_role& owner, const char* subject, disk_work write, std::function<void()> on_written);

} // namespace synod
