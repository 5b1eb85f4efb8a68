// Lets a coroutine wait for a future.
#pragma once

#include <coroutine>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

namespace synod {

/// The result of `future::on`, for one `co_await`.
template <class Future, class Post>
class [[nodiscard]] awaitable {
public:
  /// \cond
  awaitable(Future awaited, Post post) : awaited_{std::move(awaited)} { shared_->post.emplace(std::move(post)); }
  awaitable(awaitable&&) = default;
  awaitable& operator=(awaitable&&) = delete;
  ~awaitable() {
    if (!shared_)
      return;
    std::lock_guard guard{shared_->mutex};
    shared_->waiting = nullptr;
    shared_->post.reset(); // The executor may end with the coroutine.
  }

  bool await_ready() const { return awaited_.is_ready(); }
  void await_suspend(std::coroutine_handle<> waiting) {
    shared_->waiting = waiting;
    Future{awaited_}.then([shared = shared_](const Future&) { // The coroutine may destroy this object before `then` returns.
      std::lock_guard guard{shared->mutex};
      if (auto post = std::move(shared->post); shared->waiting)
        (*post)([shared] { resume(*shared); });
    });
  }
  auto await_resume() const { return awaited_.get(); }
  /// \endcond

private:
  struct suspension {
    std::recursive_mutex mutex;      // `post` may resume the coroutine at once.
    std::coroutine_handle<> waiting; // null once the coroutine was resumed or destroyed
    std::optional<Post> post;
  };

  static void resume(suspension& shared) {
    std::unique_lock guard{shared.mutex};
    auto waiting = std::exchange(shared.waiting, nullptr);
    guard.unlock();
    if (waiting)
      waiting.resume();
  }

  Future awaited_;
  std::shared_ptr<suspension> shared_ = std::make_shared<suspension>();
};

} // namespace synod
