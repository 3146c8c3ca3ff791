// The recommended rules, with the global names of the place where each file runs.

import js from '@eslint/js';
import { defineConfig } from 'eslint/config';
import globals from 'globals';
import typescript from 'typescript-eslint';

export default defineConfig(
  js.configs.recommended,
  { files: ['**/*.{ts,cts,mts}'], extends: [typescript.configs.recommended] },
  // The formatter may move the body of an `if` to the next line.
  { files: ['clients/workflows/src/**/*.ts'], rules: { curly: ['error', 'multi-line'] } },
  // A pattern that ends with `*` alone would not make ESLint read a script without an extension.
  { files: ['**/!(*.*)'] },
  { ignores: ['crates/ui/**'], languageOptions: { globals: globals.node } },
  // The UI's tests also hand functions to the browser.
  { files: ['crates/ui/**', 'tests/ui/**', 'site/browser.js', 'site/search/dialog.js', 'tests/site/**'], languageOptions: { globals: globals.browser } },
);
