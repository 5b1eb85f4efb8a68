// The debug log of the running test case. main.cpp prints it if the test case fails.
#pragma once

#include <spdlog/sinks/ringbuffer_sink.h>

namespace synod::test {

/// Holds the last lines that roles have logged. Null outside of test cases.
inline std::shared_ptr<spdlog::sinks::ringbuffer_sink_mt> recent_log;

} // namespace synod::test
