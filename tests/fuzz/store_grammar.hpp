// The arguments that fuzz-store gives to the store's commands.
#pragma once

namespace synod::test {

/// A line has the form `NAME... = ALTERNATIVE | ALTERNATIVE...`, and further lines for a name add alternatives. A name is a
/// command or a `<symbol>`. The suffix `?` makes a symbol optional, and `*` repeats it up to three times. Other words are
/// literal. store_commands.hpp computes `<command>`, `<script>`, `<sha>`, `<bytes>` and `<long>`.
///
/// A command without a line gets arbitrary arguments. Add a line if it rarely succeeds with those, or if it has options.
constexpr const char* store_grammar = R"(
<string> = string | number | absent
<list> = list | list | list2
<hash> = hash | hash | hash2
<set> = set | set | set2
<zset> = zset | zset | zset2
<stream> = stream | stream | stream | stream | stream | stream2 | stream2 | __synod_changes__
<key> = <string> | <list> | <hash> | <set> | <zset> | <stream>

<small> = 0 | 1 | 1 | 2 | 3 | 7 | 20 | 100 | 1050 | -1 | -1 | -2 | -20
<huge> = 9223372036854775807 | 9223372036854775806 | -9223372036854775808 | -9223372036854775807 | 9223372036854775808
<huge> = 2147483647 | 2147483648 | -2147483648 | -2147483649 | 4294967295 | 4294967296 | 9007199254740993 | 18446744073709551615
<huge> = 4611686018427387904 | -4611686018427387904 | 576460752303423487 | 9223372036854775 | 524287 | 4194303
<n> = <small> | <small> | <huge>
<fraction> = 0.5 | -0 | 1e15 | 1.7e308 | -1.7e308 | 5e-324 | 1.1e4932 | 1e-4950 | 1e99999999999 | 0x1.8p63 | inf | -inf | nan
<float> = <n> | <n> | <fraction>
<time> = <n> | <n> | 1700000001 | 1700000000500
<text> = 1 | 2 | 3 | a | <float> | <bytes> | <long>
<pair> = <text> <text>
<pattern> = * | * | *1* | s?t* | [^a-l]* | [z-a\]]* | \s* | *x*x*x*x*y | [ | <text>
<database> = 0 | 0 | 0 | 0 | 0 | 1 | 1 | <n>
<count> = count <n>
<any> = <key> | <small> | <huge> | <text> | <id> | <after> | <unread>

<plain-or-wrapped> = <command> | <command> | <command> | <command> | <wrapper> <command>
<wrapper> = eval <script> 0 | eval <script> 0 | gateway|select <database> | gateway|attempt 0 | gateway|retry 0
gateway|select gateway|attempt gateway|retry = <database> <command>
gateway|restrict = <database> r eval <script> 0 <command> | 0 w eval <script> 0 <command>
eval eval_ro = <script> 0 <command> | <script> 1 <key> <command>
evalsha evalsha_ro = <sha> 0 <command>
script|load = <script> | <script> | #!lua | <bytes>
script|exists = <sha> <sha>*
script|flush flushdb flushall = | sync | async | <any>

<size> = 1gb | 1m | 400kb | 3k | 0 | <n>
config|set = maxmemory <size> | synod-change-feed <size> | synod-script-limit 1000000 | synod-script-limit <n> | synod-script-memory 1mb
config|set = notify-keyspace-events KEAn | notify-keyspace-events Elx | notify-keyspace-events <text>
config|get keys pubsub|channels pubsub|shardchannels = <pattern>
info = | memory | keyspace
<subscription> = 0 <text> <n> | 1 <pattern> <n> | 2 <text> <n>
gateway|subscribers = <small> <n> <subscription>*
publish spublish pubsub|numsub pubsub|shardnumsub = <pair>

<condition> = nx | xx | gt | lt
expire pexpire expireat pexpireat = <key> <time> | <key> <time> <condition>*
<copy-option> = replace | db <database>
copy = <key> <key> <copy-option>* | list list2 replace | zset zset2 replace | stream stream2 replace
move = <key> <database>
memory|usage = <key> | <key> samples <n>
<scan-option> = match <pattern> | <count>
scan = <n> <scan-option>* | 0 type list

<expiry> = ex <time> | px <time> | exat <time> | pxat <time>
<set-option> = nx | xx | get | keepttl | <expiry> | <expiry>
set = <string> <text> <set-option>*
getex = <string> <expiry>? | <string> persist
setex psetex setrange = <string> <n> <text>
append getset setnx = <string> <text>
mset msetnx = <string> <text> | <string> <text> <pair>
incr decr = <string>
incrby decrby getbit = <string> <n>
incrbyfloat = <string> <float>
getrange substr = <string> <n> <n>

<bit> = 0 | 1
<bit-range> = <n> | <n> <n> | <n> <n> bit | <n> <n> byte
setbit = <string> <n> <bit>
bitcount = <string> <bit-range>?
bitpos = <string> <bit> <bit-range>?
<operator> = and | or | xor | not
bitop = <operator> <string> <string> <string>?
<width> = i1 | u1 | i8 | u13 | i32 | i63 | u63 | i64 | i64 | u64
<offset> = 0 | 0 | 5 | #1 | #3 | <n> | <n> | #288230376151711744
<overflow> = overflow wrap | overflow sat | overflow fail
<field> = get <width> <offset> | <overflow>? set <width> <offset> <n> | <overflow>? incrby <width> <offset> <n>
bitfield bitfield_ro = <string> <field>*

<side> = left | right
<lists> = 1 <list> | 2 <list> <list>
<position-option> = rank <n> | <count> | maxlen <n>
lpush rpush lpushx rpushx = <list> <text> <text>*
lpop rpop = <list> <n>?
lindex = <list> <n>
lrange ltrim = <list> <n> <n>
lset lrem = <list> <n> <text>
linsert = <list> before <pair> | <list> after <pair>
lpos = <list> <text> <position-option>*
lmpop = <lists> <side> <count>?
lmove = <list> <list> <side> <side>
rpoplpush = <list> <list>
blpop brpop brpoplpush = <list> <list> <float>
config|set = synod-receipt-keys * | synod-receipt-keys <pattern> | proto-max-bulk-len 1mb
gateway|pop gateway|recover = <small> blpop <list> 0 | <small> brpop <list> <list> <float>
gateway|pop gateway|recover = <small> blmpop 0 <lists> <side> <count>? | <small> bzpopmin <zset> 0
gateway|settle = <small> <n> | 1 -1 2 -1
blmpop = <float> <lists> <side> <count>?
blmove = <list> <list> <side> <side> <float>

hgetall hkeys hvals = <hash>
hget hexists hstrlen = <hash> <text>
hmget hdel = <hash> <text> <text>*
hset hmset hsetnx = <hash> <pair> <pair>?
hincrby hincrbyfloat = <hash> <text> <float>
hrandfield = <hash> <n>? | <hash> <n> withvalues
hscan = <hash> <n> <scan-option>*

sadd srem sismember smismember = <set> <text> <text>*
spop srandmember = <set> <n>?
smove = <set> <set> <text>
sscan = <set> <n> <scan-option>*
sinter sunion sdiff sinterstore sunionstore sdiffstore = <set> <set>*
<counter> = counter | counter | counter2 | <string>
pfadd = <counter> <text>*
pfcount pfmerge = <counter> <counter>*
<lookup> = # | * | hash*->1 | none | <text>
<sort-option> = alpha | alpha | desc | limit <n> <n> | by <lookup> | get <lookup> | store <key>
sort sort_ro = <list> <sort-option>* | <set> <sort-option>* | <zset> <sort-option>*
sintercard = 1 <set> | 2 <set> <set> limit <n>

<add-option> = <condition> | ch | incr
<scored> = <float> <text> | <float> <text> | <fraction> 1
<score> = <float> | -inf | +inf | (1 | (20
<member> = - | + | [1 | (2 | [a | (
<limit> = limit <n> <n>
<range> = <n> <n> | <n> <n> <limit>? | <score> <score> byscore <limit>? | <member> <member> bylex <limit>?
<range-option> = rev | withscores
<extreme> = min | max
<zsets> = 1 <zset> | 2 <zset> <zset> | 2 <zset> <set> | 2 <set> <zset>
<combination> = weights <float> <float> | aggregate sum | aggregate <extreme>
zadd = <zset> <add-option>* <scored> <scored>?
zincrby = <zset> <scored>
zscore zrank zrevrank zmscore zrem = <zset> <text> <text>?
zpopmin zpopmax = <zset> <n>?
zrandmember = <zset> <n>? | <zset> <n> withscores
zscan = <zset> <n> <scan-option>*
zmpop = <zsets> <extreme> <count>?
bzpopmin bzpopmax = <zset> <zset>? <float>
bzmpop = <float> <zsets> <extreme> <count>?
zrange = <zset> <range> <range-option>?
zrangestore = <zset> <zset> <range> <range-option>?
zrevrange zremrangebyrank = <zset> <n> <n>
zcount zremrangebyscore = <zset> <score> <score>
zlexcount zremrangebylex = <zset> <member> <member>
zrangebyscore zrevrangebyscore = <zset> <score> <score> <limit>? <range-option>?
zrangebylex zrevrangebylex = <zset> <member> <member> <limit>?
zinter zunion zdiff = <zsets> <combination>* | <zsets> <combination>? withscores
zinterstore zunionstore zdiffstore = <zset> <zsets> <combination>*
zintercard = <zsets> | <zsets> limit <n>

<id> = 0 | 1 | 2 | 3-0 | 20 | 2000-1 | <n> | 2000-18446744073709551615 | 18446744073709551615-18446744073709551615
<bound> = <id> | <id> | - | + | (1 | (0-0 | (18446744073709551615-18446744073709551615
<ids> = - + | <bound> <bound>
<group> = group | group | group | group | group | 1 | <text>
<consumer> = consumer | consumer | 1 | <text>
<trim> = maxlen <n> | maxlen ~ <n> limit <n> | minid = <id> | minid ~ <id> | <trim>? limit <n> <trim>?
<new-id> = * | * | 2000-* | <id>
<after> = <id> | <id> | $
<unread> = <id> | 0 | > | >
<read-option> = <count> | <count> | block <n> | noack
<idle> = 0 | <n>
<claim-option> = force | justid | idle <n> | time <time> | retrycount <n> | lastid <id>
<group-option> = mkstream | entriesread <n>
<id-option> = entriesadded <n> | maxdeletedid <id>
xadd = <stream> <trim>? <new-id> <pair> <pair>? | <stream> nomkstream <new-id> <pair>
xtrim = <stream> <trim>
xdel = <stream> <id> <id>*
xsetid = <stream> <id> <id-option>*
xrange xrevrange = <stream> <ids> <count>?
xread = <read-option>? streams <stream> <after> | streams <stream> <stream> <after> <after>
xreadgroup = group <group> <consumer> <read-option>* streams <stream> <unread>
xreadgroup = group group <consumer> <read-option>? streams <stream> stream2 <unread> <unread>
xack = <stream> <group> <id> <id>*
xclaim = <stream> <group> <consumer> <idle> <id> <id>* <claim-option>*
xautoclaim = <stream> <group> <consumer> <idle> <bound> <count>? | <stream> group <consumer> 0 - justid
xpending = <stream> <group> | <stream> <group> <ids> <n> <consumer>? | <stream> <group> idle <n> <ids> <n>
xgroup|create xgroup|setid = <stream> <group> <after> <group-option>?
xgroup|createconsumer xgroup|delconsumer = <stream> <group> <consumer>
xgroup|destroy xinfo|consumers = <stream> <group>
xinfo|groups = <stream>
xinfo|stream = <stream> | <stream> full <count>?
)";

} // namespace synod::test
