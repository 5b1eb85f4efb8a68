#include "synod/actors/role/diagnostics/error_text.hpp"

#include <caf/all.hpp>

#include <doctest/doctest.h>

#include <cerrno>
#include <new>
#include <system_error>

namespace synod::error_text_test {

namespace {

template <class Exception>
std::string text_of_thrown(Exception failure) {
  return text_of(std::make_exception_ptr(std::move(failure)));
}

} // namespace

TEST_CASE("the text of an error is its message") {
  CHECK(text_of(caf::make_error(caf::sec::runtime_error, std::string{"the disk is full"})) == "the disk is full");
  CHECK(text_of(caf::make_error(caf::sec::runtime_error, "the disk is full")) == "the disk is full");
}

TEST_CASE("the text of an error without a message is the name of its code") {
  CHECK(text_of(caf::sec::cannot_connect_to_node) == "cannot connect to node");
  CHECK(text_of(caf::exit_reason::remote_link_unreachable) == "remote link unreachable");
  CHECK(text_of(caf::error{77, caf::atom("elsewhere")}) == "error 77");
  CHECK(text_of(caf::error{}) == "no error");
}

TEST_CASE("the text of an exception is its message") {
  CHECK(text_of_thrown(std::runtime_error{"no thread"}) == "no thread");
  CHECK(text_of_thrown(std::bad_alloc{}) == "out of memory");
  CHECK(text_of_thrown(7) == "unknown exception");
}

TEST_CASE("the error for a failed thread creation names the limits to check") {
  auto text = text_of_thrown(std::system_error{EAGAIN, std::generic_category()});
  CHECK(text.starts_with("cannot create a thread: Resource temporarily unavailable"));
  CHECK(text.contains("ulimit -u"));
  CHECK(text_of_thrown(std::system_error{ENOENT, std::generic_category()}) == "No such file or directory");
}

} // namespace synod::error_text_test
