const js = require("@eslint/js");
const globals = require("globals");

module.exports = [
  js.configs.recommended,
  { rules: { "no-unused-vars": ["error", { ignoreRestSiblings: true }] } },
  { files: ["actors/web_ui/**", "tests/web_ui/**"], languageOptions: { globals: globals.browser } },
  { files: ["apps/**", "tests/**"], languageOptions: { globals: globals.node } },
];
