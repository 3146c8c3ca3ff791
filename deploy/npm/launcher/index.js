// Finds the Steadfast server in the package of this platform.

const PLATFORMS = ['linux-x64', 'linux-arm64', 'darwin-x64', 'darwin-arm64'];

/** @returns {string} */
function binaryPath() {
  const platform = `${process.platform}-${process.arch}`;
  if (!PLATFORMS.includes(platform)) {
    throw new Error(`Steadfast runs on Linux and macOS, on x64 and arm64, not on ${platform}. On Windows, use WSL.`);
  }
  const name = `steadfast-server-${platform}`;
  try {
    return require.resolve(`${name}/steadfast`);
  } catch (cause) {
    const advice = `install its file ${name}-VERSION.tgz too, or do not omit optional dependencies`;
    throw new Error(`The package ${name} with the program is missing: ${advice}.`, { cause });
  }
}

exports.binaryPath = binaryPath;
