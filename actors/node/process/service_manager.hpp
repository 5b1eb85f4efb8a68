// Notifications to systemd.
#pragma once

#include <string>

namespace synod {

/// Sends a state such as "READY=1" or "STATUS=text" to the service manager (sd_notify(3)). Does nothing if no service manager
/// started this process. Thread-safe.
void notify_service_manager(const std::string& state);

} // namespace synod
