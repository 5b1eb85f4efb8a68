#include "synod/actors/redis/gateway/readiness.hpp"

#include <doctest/doctest.h>

namespace synod::readiness_test {

TEST_CASE("the loss and the return of the majority are reported once each") {
  readiness subject{{1, {}}};
  builder<schema::Health> health;
  health->setIsCutOff(true);
  CHECK_FALSE(subject.on_health({}));
  CHECK(subject.on_health(health->asReader()));
  CHECK_FALSE(subject.on_health(health->asReader()));
  CHECK(subject.is_cut_off());
  CHECK(subject.on_health({}));
}

} // namespace synod::readiness_test
