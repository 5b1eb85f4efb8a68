// The knowledge of one member, for tests of changes.
#pragma once

#include "config_directory.hpp"
#include "with_redis.hpp"

#include "synod/actors/node/members/change.hpp"
#include "synod/actors/node/members/change_requests.hpp"
#include "synod/actors/node/process/cluster_file.hpp"

#include <spdlog/logger.h>

namespace synod::test {

/// Node a of three, whose peers are not connected.
struct member_fixture {
  member_fixture() {
    members.learn(file.members());
    builder<schema::Performed> report;
    report->setBelow(10);
    node.report = report.finish();
  }

  member named(const std::string& name) const { return *node.latest().find(name); }

  void connect(const member& other) {
    builder<schema::Hello> hello;
    hello->setId(other.id);
    links.add_sender(*hello);
    auto& link = *links.find(other.id);
    link.name = other.name;
    link.set_up(
      {.actor = {}, .announced = {other.host, other.port}, .roles = other.roles, .is_joiner = !members.is_member(other.id)});
    link.slot_out = 10;
  }

  void decide(const configuration& next) {
    auto all = members.all();
    all.add(next, all.latest_from() + 1);
    members.learn(all);
  }

  cluster file = *read_cluster(config_directory / "three-nodes.conf", with_redis());
  membership members;
  peer_identities known;
  spdlog::logger log{"a"};
  link_table links{*file.find("a"), members, {}, 1, log};
  change_context node{file, *file.find("a"), members, links, known};
};

} // namespace synod::test
