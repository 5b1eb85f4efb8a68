#include "synod/actors/role/running/fiber.hpp"

#include "synod/actors/role/running/crash_report.hpp"
#include "synod/actors/role/running/loop_activity.hpp"

#include <boost/context/fiber.hpp>
#include <boost/context/protected_fixedsize_stack.hpp>

#include <semaphore>
#include <thread>
#include <utility>

// The sanitizers must know the current stack, and Debian's Boost does not report it. These functions are null without them.
extern "C" {
[[gnu::weak]] void __sanitizer_start_switch_fiber(void** frames, const void* bottom, size_t bytes);
[[gnu::weak]] void __sanitizer_finish_switch_fiber(void* frames, const void** previous_bottom, size_t* previous_bytes);
[[gnu::weak]] void* __tsan_get_current_fiber();
[[gnu::weak]] void* __tsan_create_fiber(unsigned flags);
[[gnu::weak]] void __tsan_destroy_fiber(void* fiber);
[[gnu::weak]] void __tsan_switch_to_fiber(void* fiber, unsigned flags);
}

namespace synod {

namespace {

constinit thread_local fiber* running_fiber = nullptr;
constinit thread_local const fiber* paused_in_user_code = nullptr;

} // namespace

/// Switches between the two stacks. All members describe the stack that does not run.
class fiber::contexts {
public:
  /// Each `swap` on the first stack calls `run` on the second one, or returns from a `swap` within `run`.
  explicit contexts(const std::function<void()>& run) {
    boost::context::protected_fixedsize_stack allocator{stack_bytes};
    auto stack = allocator.allocate();
    bottom_ = static_cast<char*>(stack.sp) - stack.size;
    bytes_ = stack.size;
    // Boost enters the fiber's stack and returns. Without these reports, the address sanitizer would keep the variables of that
    // entry in the memory of this thread, which may end before the fiber.
    void* frames = nullptr;
    before_switch(&frames);
    other_ = {std::allocator_arg,
              {stack.sp, stack.size, stack},
              decltype(allocator){allocator},
              [this, run](boost::context::fiber&& first) {
                other_ = std::move(first);
                for (after_switch(nullptr); !is_ending_; swap())
                  run();
                if (tsan_fiber_) { // For this sanitizer, the function was entered on the first stack.
                  __tsan_switch_to_fiber(std::exchange(tsan_fiber_, __tsan_get_current_fiber()), 0);
                  __tsan_destroy_fiber(std::exchange(tsan_fiber_, nullptr));
                }
                before_switch(nullptr);
                return std::move(other_);
              }};
    after_switch(frames);
    before_switch(&frames);
    after_switch(frames);
  }
  ~contexts() {
    is_ending_ = true;
    swap();
  }

  void swap() {
    void* frames = nullptr;
    before_switch(&frames);
    other_ = std::move(other_).resume();
    after_switch(frames);
  }

private:
  void before_switch(void** frames) {
    if (__sanitizer_start_switch_fiber)
      __sanitizer_start_switch_fiber(frames, bottom_, bytes_);
  }
  [[gnu::always_inline]] void after_switch(void* frames) {
    if (__sanitizer_finish_switch_fiber)
      __sanitizer_finish_switch_fiber(frames, &bottom_, &bytes_);
    if (tsan_fiber_)
      __tsan_switch_to_fiber(std::exchange(tsan_fiber_, __tsan_get_current_fiber()), 0);
  }

  boost::context::fiber other_;
  const void* bottom_ = nullptr;
  size_t bytes_ = 0;
  void* tsan_fiber_ = __tsan_create_fiber ? __tsan_create_fiber(0) : nullptr;
  bool is_ending_ = false;
};

/// Runs the tasks of a fiber in a thread. Either that thread or the fiber's owner runs, but never both.
class fiber::own_thread {
public:
  explicit own_thread(fiber& owner)
    : thread_{[this, &owner, activity = loop_activity::current] {
        loop_activity::current = activity;
        running_fiber = &owner;
        const signal_stack for_crashes;
        for (turn_of_task_.acquire(); !is_ending_; leave())
          owner.run_task();
      }} {}
  ~own_thread() {
    is_ending_ = true;
    turn_of_task_.release();
  }

  void enter() {
    turn_of_task_.release();
    turn_of_owner_.acquire();
  }
  void leave() {
    turn_of_owner_.release();
    turn_of_task_.acquire();
  }

private:
  std::binary_semaphore turn_of_task_{0}, turn_of_owner_{0};
  bool is_ending_ = false;
  std::jthread thread_;
};

fiber::fiber(bool runs_commands) : runs_commands_{runs_commands}, contexts_{std::make_unique<contexts>([this] { run_task(); })} {}

fiber::~fiber() {
  abandon();
}

void fiber::start(std::function<void()> task) {
  task_ = std::move(task);
  is_abandoned_ = false;
  is_in_own_thread_ = runs_commands_ && paused_in_user_code;
  if (is_in_own_thread_ && !thread_)
    thread_ = std::make_unique<own_thread>(*this);
  resume();
}

void fiber::resume() {
  is_paused_ = is_in_user_code_ = false;
  if (is_in_own_thread_) {
    thread_->enter();
  } else {
    auto* outer = std::exchange(running_fiber, this);
    contexts_->swap();
    running_fiber = outer;
    if (runs_commands_ && (is_in_user_code_ || paused_in_user_code == this))
      paused_in_user_code = is_in_user_code_ ? this : nullptr;
  }
  if (failure_)
    std::rethrow_exception(std::exchange(failure_, nullptr));
}

void fiber::run_task() {
  try {
    std::exchange(task_, nullptr)(); // A finished task must not keep an actor alive, which may refer to the owner.
  } catch (...) {
    if (!is_abandoned_)
      failure_ = std::current_exception();
  }
}

void fiber::abandon() {
  is_abandoned_ = true;
  while (is_paused_) // The task may catch the exception and pause again.
    resume();
}

void fiber::pause(std::string_view activity) {
  auto* self = running_fiber;
  if (!self)
    return;
  self->activity_ = activity;
  self->is_paused_ = true;
  if (self->is_in_own_thread_)
    self->thread_->leave();
  else
    self->contexts_->swap();
  if (self->is_abandoned_)
    throw abandoned{};
}

void fiber::pause_user_code(std::string_view activity) {
  if (running_fiber)
    running_fiber->is_in_user_code_ = true;
  pause(activity);
}

} // namespace synod
