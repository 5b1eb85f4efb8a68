// The page that shows a cluster in a browser. Link `synod::page`.
#pragma once

#include "synod/actors/page/with_page.hpp"
#include "synod/synod.hpp"
