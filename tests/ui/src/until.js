export { TIMEOUT_MS as PATIENCE_MS, until } from '../../shared/node/index.js';
