#include "apps/library/embedding/embedded_fixture.hpp"

#include "synod/actors/node/storage/local_disk.hpp"
#include "synod/actors/replica/snapshots/snapshot_file.hpp"

#include <doctest/doctest.h>

namespace synod::embedding_test {

TEST_CASE("the status of a node follows the bootstrap and the loss of a peer") {
  cluster_on_ports cluster{"ab"};
  node a{counting, cluster.options("a")};
  auto waiting = a.status();
  CHECK((!waiting.is_ready && !waiting.leader && waiting.members.empty()));
  CHECK(waiting.problems.at(0).code == "waiting");
  node b{counting, cluster.options("b")};
  auto ready = status_when(a, [](auto& status) { return status.is_ready_for_writes && status.leader; });
  CHECK(ready.why_not_ready.empty());
  CHECK(ready.members.at(1).address == "127.0.0.1:" + std::to_string(cluster.ports[1]));
  CHECK((ready.members[0].is_connected && ready.members[1].is_connected));
  b.stop();
  CHECK_THROWS_AS(b.status(), stopped);
  auto alone = status_when(a, [](auto& status) { return !status.is_ready && !status.members.at(1).is_connected; });
  CHECK_FALSE(alone.why_not_ready.empty());
}

TEST_CASE("a program adds the new node of its cluster file, and removes it again") {
  cluster_on_ports cluster{"ab"};
  auto first = cluster.options("a");
  first.client.timeout = patience;
  first.config_file += ".first";
  std::ofstream{first.config_file} << "cluster = 'test'\nauto-bootstrap = true\n[[node]]\nname = 'a'\naddress = '127.0.0.1:"
                                   << cluster.ports[0] << "'\nroles = ['replica', 'leader', 'acceptor']\n";
  node a{counting, first};
  a.client().call(add{5}).get();
  std::ofstream{first.config_file} << "no TOML";
  CHECK_THROWS_AS(a.apply(), not_performed);
  std::filesystem::copy_file(cluster.file, first.config_file, std::filesystem::copy_options::overwrite_existing);
  node b{counting, cluster.options("b")};
  a.apply();
  CHECK(a.status().members.size() == 2);
  CHECK(b.client().call(value{}, patience).get() == 5);
  a.remove_node("b");
  CHECK(a.status().members.size() == 1);
}

TEST_CASE("a backup has the writes that any node has acknowledged, and replaces no file") {
  test::temporary_directory backups;
  auto file = backups.path() / "backup";
  local_cluster cluster{counting, 3};
  cluster[0].client().call(add{5}, patience).get();
  auto written = cluster[0].client().subscribe<changed>(position{}).next().get().front().position;
  cluster[2].backup(file);
  local_disk files;
  CHECK(describe_snapshot(files, file).value().info.slot_out > written.slot);
  CHECK_THROWS_AS(cluster[2].backup(file), not_performed);
  CHECK_THROWS_AS(cluster[2].backup(file / "below"), not_performed);
  cluster.stop(0);
  cluster.stop(1);
  status_when(cluster[2], [](auto& status) { return !status.is_ready && !status.members.at(0).is_connected; });
  auto blocked = std::async([&] { cluster[2].backup(backups.path() / "blocked"); });
  auto count_files = [&] { return std::distance(std::filesystem::directory_iterator{backups.path()}, {}); };
  status_when(cluster[2], [&](auto&) { return count_files() == 2; });
  cluster.shut_down();
  CHECK_THROWS_AS(blocked.get(), stopped);
  CHECK(count_files() == 1);
}

TEST_CASE("any exception of describe becomes a problem in the status") {
  struct throwing {
    void apply(add) {}
    void describe(status_entries&) const { throw 42; }
  };
  local_cluster cluster{machine<throwing>("throwing").command<add>("add"), 1};
  cluster[0].client().call(add{}).get();
  CHECK(
    std::ranges::any_of(cluster[0].status().problems, [](auto& problem) { return problem.text.ends_with("unknown exception"); }));
}

} // namespace synod::embedding_test
