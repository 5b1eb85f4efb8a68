// Notifications to systemd.
#pragma once

#include <string>

namespace synod {

/// Sends a state to the service manager that has started this process: "READY=1", "STATUS=text" (sd_notify(3)). Without one it
/// does nothing. From any thread.
void notify_service_manager(const std::string& state);

} // namespace synod
