#include "synod/actors/role/descriptions/message_description.hpp"
#include "synod/actors/role/descriptions/slot_description.hpp"

#include "harness.hpp"

#include <doctest/doctest.h>

namespace synod::slot_description_test {

using namespace synod::test;

namespace {

std::string commands_in(std::vector<message<schema::Request>> requests) {
  return commands_of(pvalue_of({1, 0, 1}, 1, std::move(requests))->getValue());
}

} // namespace

TEST_CASE("a batch's commands are listed by name and count") {
  CHECK(commands_in({}).empty());
  CHECK(commands_in({open_request(1), request_of(5, 1, {{"SET", "k", "v"}, {"incr", "n"}, {"set", "k", "v"}}), open_request(2)})
        == "the opening of a session (2 times), SET (2 times), INCR");
}

TEST_CASE("a transaction is listed with its commands") {
  operation_writer whole;
  whole.transaction(watched_keys{}, command_list{{"DEL"}, {"DEL"}});
  CHECK(commands_in({request_of(5, 1, whole)}) == "EXEC, DEL (2 times)");
}

TEST_CASE("command names from clients are sanitized, and limited in length and number") {
  CHECK(commands_in({request_of(5, 1, {{"a\x1b[31m\n"}, {}})}) == "A?[31M?, (no name)");
  CHECK(commands_in({request_of(5, 1, {{std::string(1000, 'x')}})}) == std::string(max_explained_name_bytes, 'X'));
  std::vector<std::vector<std::string>> many;
  for (size_t i = 0; i < max_explained_names + 3; ++i)
    many.push_back({"c" + std::to_string(i)});
  CHECK(commands_in({request_of(5, 1, many)}).ends_with("C15 and 3 others"));
}

TEST_CASE("any message is described by the fields that differ from their defaults") {
  builder<schema::P1a> p1a;
  p1a->initBallot().setRound(3);
  p1a->setFirstSlot(7);
  CHECK(describe(caf::make_message(p1a.finish())) == "p1a ballot=<3,0.0> firstSlot=7");
}

} // namespace synod::slot_description_test
