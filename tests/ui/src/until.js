export { MissedWindow, TIMEOUT_MS as PATIENCE_MS, until, withTimeWindow } from '../../shared/node/index.js';
