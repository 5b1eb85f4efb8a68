// Runs all tests of the web UI with one browser.
import { after } from "node:test";
import { browser } from "./browser.mjs";
import "./cluster_test.mjs";
import "./exported_test.mjs";
import "./simulator_test.mjs";
import "./tour_test.mjs";

after(() => browser.close());
