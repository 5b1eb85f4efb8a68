// Notifications to systemd.
#pragma once

#include <string>

namespace synod {

/// Sends a state such as "READY=1" or "STATUS=text" to the service manager (sd_notify(3)). Does nothing if no service manager
/// started this process. Thread-safe.
void notify_service_manager(const std::string& state);

/// Returns whether a service manager started this process and waits for its notifications.
bool has_service_manager();

/// Reports that the process is alive, if the service manager has a watchdog. Call it about every second.
void feed_watchdog();

/// Returns whether standard error is connected to systemd's journal.
bool logs_to_journal();

} // namespace synod
