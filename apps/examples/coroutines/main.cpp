// coroutines: three coroutines of Asio race for two seats, in one thread.
#include <synod/synod.hpp>

// Boost 1.74 does not detect the coroutines of Clang.
#define BOOST_ASIO_HAS_CO_AWAIT 1
#define BOOST_ASIO_HAS_STD_COROUTINE 1
#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/use_awaitable.hpp>

#include <print>

namespace {

namespace asio = boost::asio;

struct book {};
struct sold_out {
  int32_t seats;
};

struct show {
  int32_t booked = 0;

  std::expected<int32_t, sold_out> apply(const book&) {
    if (booked == 2)
      return std::unexpected{sold_out{booked}};
    return ++booked;
  }
};

/// Asio's coroutines await only Asio's own operations. Those of other libraries can await `call.on(post)`.
template <class Result>
asio::awaitable<Result> result_of(synod::future<Result> call) {
  auto executor = asio::prefer(co_await asio::this_coro::executor, asio::execution::outstanding_work.tracked);
  auto start = [&](auto resume) {
    call.then([executor, resume = std::move(resume)](auto&) mutable { asio::post(std::move(executor), std::move(resume)); });
  };
  co_await asio::async_initiate<const asio::use_awaitable_t<>&, void()>(start, asio::use_awaitable);
  co_return call.get();
}

asio::awaitable<void> buy(synod::typed_client<show> client) {
  if (auto seat = co_await result_of(client.call(book{})))
    std::println("seat {}", *seat);
  else
    std::println("all {} seats are sold", seat.error().seats);
}

} // namespace

int main() {
  asio::io_context loop; // Outlives the nodes, whose threads post to it.
  const synod::local_cluster cluster{synod::machine<show>("show").command<book>("book"), 3};
  for (int i = 0; i < 3; ++i)
    asio::co_spawn(loop, buy(cluster[0].client()), [](const std::exception_ptr& failure) {
      if (failure)
        std::rethrow_exception(failure);
    });
  loop.run();
}
