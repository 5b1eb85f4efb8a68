#include "synod/apps/web_ui/steps/reply_text.hpp"

#include <doctest/doctest.h>

namespace synod::reply_text_test {

TEST_CASE("a reply becomes text only when it is complete") {
  std::string_view nested = "*4\r\n$2\r\n\r\n\r\n*0\r\n*2\r\n:7\r\n$-1\r\n-ERR no\r\n";
  CHECK(first_reply_as_text(std::string{nested} + "+next\r\n") == "\r\n, (empty list), 7, (nil), ERR no");
  for (size_t size = 0; size < nested.size(); ++size)
    CHECK(!first_reply_as_text(nested.substr(0, size)));
}

TEST_CASE("a typed command is refused unless it can be sent as it is") {
  for (auto& command : {std::string{"SET url http:"}, std::string{" GET k "}, std::string(1000, 'x')})
    CHECK(!check_typed_command(command));
  for (auto& command :
       {std::string{" \t"}, std::string{"GET a\nFLUSHALL"}, std::string{"*2"}, std::string{" select 2"}, std::string(1001, 'x')})
    CHECK(check_typed_command(command));
}

} // namespace synod::reply_text_test
