const js = require("@eslint/js");
const globals = require("globals");

module.exports = [
  js.configs.recommended,
  { rules: { "no-unused-vars": ["error", { ignoreRestSiblings: true }] } },
  { files: ["actors/web_ui/**", "tests/web_ui/**"], languageOptions: { globals: globals.browser } },
  { files: ["apps/**", "tests/**"], languageOptions: { globals: globals.node } },
  {
    files: ["actors/web_ui/**"],
    ignores: ["actors/web_ui/static/tour_runs.js"], // generated
    rules: { "max-len": ["error", { code: 130 }], "no-nested-ternary": "error" },
  },
];
