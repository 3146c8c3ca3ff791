// Finds the Steadfast server in the package of this platform.

const { accessSync, chmodSync, constants } = require('node:fs');

const PLATFORMS = ['linux-x64', 'linux-arm64', 'darwin-x64', 'darwin-arm64', 'win32-x64'];
const PROGRAM = process.platform === 'win32' ? 'steadfast.exe' : 'steadfast';

/** @returns {string} */
function binaryPath() {
  const platform = `${process.platform}-${process.arch}`;
  if (!PLATFORMS.includes(platform)) {
    throw new Error(`Steadfast runs on ${PLATFORMS.join(', ')}, not on ${platform}. On Windows, use Node.js for x64, or WSL.`);
  }
  const path = find(`steadfast-server-${platform}`);
  makeExecutable(path);
  return path;
}

/** @param {string} name */
function find(name) {
  try {
    return require.resolve(`${name}/${PROGRAM}`);
  } catch (cause) {
    const registry = 'do not omit optional dependencies, and renew a lock file or node_modules that comes from another platform';
    throw new Error(`The package ${name} with the program is missing: install its file ${name}-VERSION.tgz too. With a registry, ${registry}.`, { cause });
  }
}

/**
 * Some package managers, and archives of node_modules, lose the mode of a file.
 * @param {string} path
 */
function makeExecutable(path) {
  try {
    accessSync(path, constants.X_OK);
  } catch {
    try {
      chmodSync(path, 0o755);
    } catch (cause) {
      throw new Error(`The program ${path} is not executable: as its owner, run chmod +x on it.`, { cause });
    }
  }
}

exports.binaryPath = binaryPath;
