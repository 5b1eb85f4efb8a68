// Fuzzes client input: the parser, logins, the gateway's own commands and transactions.
#include "apps/store/gateway/connection_fixture.hpp"

#include <cstdlib>

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0)
    return 0;
  synod::test::connection_fixture x;
  x.services_.connections = {&x.subject};
  if (data[0] % 2 == 1)
    x.services_.set_users("default read " + synod::user_table::hash("secret"));
  size_t chunk_size = 1 + data[0] / 2, answered = 0;
  std::string_view bytes{reinterpret_cast<const char*>(data) + 1, size - 1};
  for (size_t at = 0; at < bytes.size(); at += chunk_size) {
    x.subject.receive(bytes.substr(at, chunk_size), {});
    do {
      for (; answered < x.services_.all.size(); ++answered) {
        if (at % 3 == 0)
          x.report_list(answered, {1, 2});
        else
          x.answer(answered, "OK");
      }
      x.out();
    } while (x.subject.resume());
  }
  for (auto& item : x.services_.all)
    if (x.services_.access.users() && item.what.starts_with("decide set "))
      std::abort(); // The only user has no right to write.
  return 0;
}
