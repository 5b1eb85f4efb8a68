// Nodes and clients as global variables: they start before `main`, survive a child that exits, and work after `main` returns.
#include "apps/library/embedding/embedded_fixture.hpp"

#include <sys/wait.h>

namespace {

using namespace synod;
using namespace synod::embedding_test;

void require(bool holds) {
  if (!holds)
    std::abort();
}

cluster_on_ports pair_of_nodes{"ab"};
std::optional<node<counter>> first, second;
std::optional<typed_client<counter>> outside;

/// Its destructor runs after those of all static objects that the library creates.
struct last_use {
  ~last_use() {
    second.emplace(counting, pair_of_nodes.options("b"));
    require(outside->call(add{1}, patience).get() == 3);
    require(local_cluster{counting, 1}[0].client().call(add{1}, patience).get() == 1);
  }
} at_exit;

local_cluster early{counting, 1};

} // namespace

int main() {
  first.emplace(counting, pair_of_nodes.options("a"));
  second.emplace(counting, pair_of_nodes.options("b"));
  outside.emplace(connect(pair_of_nodes.file, counting));
  require(second->client().call(add{1}, patience).get() == 1);
  auto job = first->singleton("job", {}, [](tenure& held) { held.wait_for(no_timeout); });
  if (::fork() == 0) {
    ::alarm(patience.count());
    job = {};
    outside.reset();
    first.reset();
    ::_exit(0);
  }
  int status = -1;
  require(::wait(&status) > 0 && status == 0);
  require(outside->call(add{1}, patience).get() == 2);
  require(early[0].client().call(add{1}, patience).get() == 1);
}
