'use strict';
require('./ways-to-start').testTools('BullMQ 6');
