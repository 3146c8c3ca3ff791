/** The absolute path of the program `steadfast`. Throws if the package of this platform is not installed. */
export function binaryPath(): string;
