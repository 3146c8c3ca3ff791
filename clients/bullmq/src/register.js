'use strict';
// The module for `node --import` and `node --require` (README.md#every-copy-of-bullmq). Each sandbox loads it, too.
require('./index').register();
