// Runs the search of the built manual without a browser. Each question must find one of its pages among the first three results.
// Usage: node manual_search.js SITE_DIRECTORY
const fs = require("fs");
const path = require("path");
const vm = require("vm");

const read = (name) => fs.readFileSync(path.join(process.argv[2], "search", name), "utf8");

// The site's own worker builds the index, and ranks the results.
const worker = vm.createContext({ console: { log() {} }, postMessage() {} });
worker.importScripts = (...names) => names.forEach((name) => vm.runInContext(read(name), worker));
worker.importScripts("worker.js");
worker.onJSONLoaded.call({ responseText: read("search_index.json") });

const pageOf = ({ location }) => location.replace(/^config\/manual\/(?=.*\/)|\.html.*/g, "");
const questions = fs.readFileSync(path.join(__dirname, "manual_questions.txt"), "utf8");
for (const [, question, expected] of questions.matchAll(/^([^#\n]+): (.*)$/gm)) {
  const first = worker.search(question).slice(0, 3);
  if (first.some((result) => expected.split(" ").includes(pageOf(result)))) continue;
  console.error(`"${question}" should find ${expected}, but finds: ${first.map((result) => result.location).join(", ")}`);
  process.exitCode = 1;
}
