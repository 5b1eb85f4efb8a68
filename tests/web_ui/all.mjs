// Runs all tests of the web UI in one process.
import { after } from "node:test";
import { browser } from "./browser.mjs";
import "./bugs_test.mjs";
import "./cluster_test.mjs";
import "./exported_test.mjs";
import "./firefox_test.mjs";
import "./live_test.mjs";
import "./nodes_test.mjs";
import "./screens_test.mjs";
import "./sentences_test.mjs";
import "./simulator_test.mjs";
import "./texts_test.mjs";
import "./tour_test.mjs";

after(() => browser.close());
