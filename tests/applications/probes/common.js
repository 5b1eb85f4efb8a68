const readline = require("readline");
const { setTimeout: sleep } = require("timers/promises");

// Prints the result of passThrough for each line of the input. Retries after an error.
exports.serve = async (passThrough) => {
  for await (const word of readline.createInterface({ input: process.stdin })) {
    let result;
    while (!(result = await passThrough(word).catch(console.error))) await sleep(100);
    console.log(result);
  }
};
