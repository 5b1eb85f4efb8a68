#include "apps/library/releases.hpp"
#include "embedded_fixture.hpp"

#include <doctest/doctest.h>

namespace synod::changed_types_test {

using namespace releases;
using doctest::Contains;
using embedding_test::cluster_on_ports;

enum class payment { paid, refunded };
enum class reordered { refunded, paid };
template <class Kind, int Debt = 0>
struct event {
  static constexpr auto notification_name = "event";
  Kind kind{};
  int debt = Debt;
};

TEST_CASE("changed enumerators and initial values of a notification are refused") {
  cluster_on_ports cluster{"a"};
  auto plain = with<account>(), first = plain.notification<event<payment>>();
  std::optional<node<ledger<account>>> sender{std::in_place, plain, cluster.options("a")};
  CHECK_THROWS_WITH_AS(connect(cluster.file, first), Contains{"lacks .notification<"}, start_error);
  sender.emplace(first, cluster.options("a"));
  CHECK_NOTHROW(connect(cluster.file, first).subscribe<event<payment>>());
  CHECK_NOTHROW(connect(cluster.file, plain).subscribe<event<payment>>());
  CHECK_THROWS_WITH_AS(connect(cluster.file, plain.notification<event<reordered>>()), Contains{"refunded = 0"}, start_error);
  CHECK_THROWS_WITH_AS(connect(cluster.file, plain.notification<event<payment, 500>>()), Contains{"= 500"}, start_error);
  CHECK_THROWS_AS(static_cast<void>(first.notification<event<reordered>>()), std::invalid_argument);
  sender.reset();
  CHECK_THROWS_AS(node(plain.notification<event<reordered>>(), cluster.options("a")), start_error);
}

TEST_CASE("a node refuses to start with changed fields, and keeps its data") {
  cluster_on_ports cluster{"a"};
  auto options = cluster.options("a");
  node{with<account>(), options}.client().call(account{100, 7}).get();
  CHECK_THROWS_WITH_AS(node(with<swapped>(), options), Contains{"\"balance: int64\" in the data directory"}, start_error);
  CHECK_THROWS_WITH_AS(node(with<extended>(), options), Contains{"limit: int64 = 500"}, start_error);
  CHECK(node{second_release(), options}.client().call(list{}).get().at(0).limit == 500);
  CHECK(node{with<account>(), options}.client().call(list{}).get().at(0).balance == 100);
}

TEST_CASE("a program that cannot read the snapshot neither discards it nor locks out the right program") {
  cluster_on_ports cluster{"ab"};
  test::temporary_directory backups;
  auto options = cluster.options("a");
  node other{with<account>(), cluster.options("b")};
  {
    node first{with<account>(), options};
    first.client().call(account{100, 7}).get();
    first.backup(backups.path() / "backup");
  }
  std::filesystem::remove(options.data_directory / "commands"); // as after a restore
  CHECK_THROWS_WITH_AS(node(with<swapped>(), options), Contains{"in the snapshot"}, start_error);
  CHECK(node{with<account>(), options}.client().call(list{}).get().at(0).balance == 100);
}

TEST_CASE("the nodes of one process refuse changed fields too") {
  test::temporary_directory data;
  local_cluster{with<account>(), 3, {{}, data.path()}}[0].client().call(account{100, 7}).get();
  CHECK_THROWS_WITH_AS(local_cluster(with<swapped>(), 3, {{}, data.path()}), Contains{"balance: int64"}, start_error);
}

TEST_CASE("peers and clients with changed fields are refused") {
  cluster_on_ports cluster{"ab"};
  node first{with<account>(), cluster.options("a")};
  node{with<account>(), cluster.options("b")}.client().call(account{100, 7}).get();
  std::filesystem::remove(cluster.options("b").data_directory / "commands");
  auto options = cluster.options("b");
  options.on_fatal = [](auto&) {};
  node second{with<swapped>(), options};
  CHECK(cluster.log->awaits("int64\" in the peer"));

  cluster_on_ports single{"a"};
  node only{with<account>(), single.options("a")};
  CHECK_THROWS_WITH_AS(connect(single.file, with<swapped>()), Contains{"debt: int64"}, start_error);
}

TEST_CASE("old and new clients work throughout a rolling upgrade that appends a field") {
  cluster_on_ports cluster{"ab"};
  std::optional<node<ledger<account>>> earlier{std::in_place, with<account>(), cluster.options("a")};
  node{with<account>(), cluster.options("b")}.client().call(account{100, 7}).get();
  auto old_client = connect(cluster.file, with<account>());
  auto new_client = connect(cluster.file, second_release());
  node second{second_release(), cluster.options("b")};
  new_client.call(extended{1, 2}).get();
  CHECK_THROWS_AS(second.client().call(extended{3, 4, 5}).get(), not_performed);
  CHECK(earlier->client().call(list{}).get().size() == 2);

  earlier.reset();
  node first{second_release(), cluster.options("a")};
  first.client().call(list{}).get();
  first.raise_version();
  auto changes = old_client.subscribe<account>();
  new_client.call(extended{3, 4, 5}).get();
  old_client.call(account{6, 7}).get();
  CHECK((*changes.begin()).at(0).value.debt == 4);
  CHECK(old_client.call(list{}).get().at(3).balance == 6);
  auto all = new_client.call(list{}).get();
  CHECK(all.at(2).limit == 5);
  CHECK(all.at(3).limit == 500);
  CHECK_THROWS_AS(old_client.subscribe<swapped>(position{}).begin(), decode_error);
}

TEST_CASE("a wrong program that its peers refuse does not lock out the right program") {
  cluster_on_ports cluster{"abc"};
  auto options = cluster.options("c");
  node first{with<account>(), cluster.options("a")}, second{with<account>(), cluster.options("b")};
  SUBCASE("in a new cluster") {}
  SUBCASE("after the loss of its directory") {
    node{with<account>(), options}.client().call(list{}).get();
    std::filesystem::remove_all(options.data_directory);
  }
  {
    node wrong{with<swapped>(), options};
    first.client().call(account{100, 7}).get();
    REQUIRE(cluster.log->awaits("int64\" in the peer"));
  }
  CHECK(node{with<account>(), options}.client().call(list{}).get().at(0).balance == 100);
  CHECK_THROWS_WITH_AS(node(with<swapped>(), options), Contains{"in the data directory"}, start_error);
}

TEST_CASE("a local cluster refuses to start with changed fields") {
  test::temporary_directory directory;
  local_cluster_options options;
  options.data_directory = directory.path();
  local_cluster{with<account>(), 2, options}[0].client().call(account{100, 7}).get();
  CHECK_THROWS_WITH_AS(local_cluster(with<swapped>(), 2, options), Contains{"in the data directory"}, start_error);
}

} // namespace synod::changed_types_test
