synod_sources(synod_simulation nemesis.cpp)
