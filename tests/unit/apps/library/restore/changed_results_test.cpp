#include "synod/apps/library/restore/changed_results.hpp"

#include "synod/messages/message.hpp"

#include <doctest/doctest.h>

namespace synod::changed_results_test {

namespace {

unwrapped_command without_prefix(arguments command) {
  return {command[0] == "prefix" ? command.subspan(1) : command};
}

bool may_change(const changed_results& subject, uint16_t version, const operation_writer& written) {
  builder<schema::Operations> packed;
  written.write(*packed);
  operation_reader all{packed->asReader()};
  REQUIRE(all.next());
  return subject.may_include(*all, version);
}

bool may_change(const changed_results& subject, uint16_t version, std::initializer_list<std::string_view> command) {
  operation_writer written;
  written.command(command);
  return may_change(subject, version, written);
}

const changed_results store{"key-value", without_prefix};

} // namespace

TEST_CASE("the store's plain writes of release 0.10.0 keep their results") {
  for (uint16_t version = 1; version <= 2; ++version) {
    CHECK_FALSE(may_change(store, version, {"SET", "eval", "1"}));
    CHECK_FALSE(may_change(store, version, {"prefix", "RPUSH", "list", "1"}));
    CHECK_FALSE(may_change(store, version, {"config|set", "maxmemory", "1gb"}));
    CHECK_FALSE(may_change(store, version, {"XGROUP", "CREATE", "stream", "group", "0"}));
  }
}

TEST_CASE("the scripts, transactions and long commands of release 0.10.0 may have other results") {
  CHECK(may_change(store, 2, {"EvalSha", "0123", "0"}));
  CHECK(may_change(store, 2, {"prefix", "LREM", "list", "0", "x"}));
  CHECK(may_change(store, 2, {"synod.fenced", "name", "1", "prefix", "eval", "return 1", "0"}));
  CHECK(may_change(store, 2, {"xgroup|delconsumer", "stream", "group", "anna"}));
  CHECK(may_change(store, 2, {"XGROUP", "DELCONSUMER", "stream", "group", "anna"}));
  operation_writer written;
  written.transaction(std::vector<operation::watched_key>{}, std::vector<std::vector<std::string_view>>{{"INCR", "n"}});
  CHECK(may_change(store, 2, written));
}

TEST_CASE("a write that only version 1 of the store has refused would take effect now") {
  CHECK(may_change(store, 1, {"PFADD", "visitors", "anna"}));
  CHECK(may_change(store, 1, {"config|set", "PROTO-MAX-BULK-LEN", "2mb"}));
  CHECK_FALSE(may_change(store, 2, {"PFADD", "visitors", "anna"}));
  CHECK_FALSE(may_change(store, 2, {"config|set", "proto-max-bulk-len", "2mb"}));
}

TEST_CASE("each command of another state machine may have another result, but not the replica's own operations") {
  const changed_results ledger{"ledger", without_prefix};
  CHECK(may_change(ledger, 2, {"SET", "key", "1"}));
  CHECK(may_change(ledger, 2, {"synod.fenced", "name", "1", "SET", "key", "1"}));
  CHECK(may_change({"key-value", nullptr}, 2, {"SET", "key", "1"}));
  CHECK_FALSE(may_change(ledger, 2, {"synod.renew", "name", "1"}));
  operation_writer written;
  written.keep_alive();
  CHECK_FALSE(may_change(ledger, 2, written));
}

} // namespace synod::changed_results_test
