// ESLint's rules for the debugger's page. `bash dev/test.sh browser` applies them.
// This file is CommonJS, because only `require` finds the packages in build/npm through NODE_PATH.

const js = require("@eslint/js");
const importPlugin = require("eslint-plugin-import");
const globals = require("globals");

module.exports = [
    js.configs.recommended,
    {
        // bundle.py defines these constants, which the plots use too.
        languageOptions: {
            globals: { ...globals.browser, TERM_COLOURS: "readonly", TIMEOUTS: "readonly",
                SKIPS_TIME: "readonly", LOADING: "readonly" },
        },
        plugins: { import: importPlugin },
        rules: {
            "import/named": "error",
            "import/no-unresolved": "error",
            "import/unambiguous": "error", // import/named skips a file that is not a module
            "no-restricted-syntax": ["error", {
                selector: "ImportExpression",
                message: "A page is one file, so it cannot load a module while it runs.",
            }],
            "no-unused-vars": ["error", { ignoreRestSiblings: true }],
        },
    },
];
