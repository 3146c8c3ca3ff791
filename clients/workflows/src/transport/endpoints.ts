// Where the server is.

import type { ConnectionOptions as TlsOptions } from 'node:tls';

const DEFAULT_PORT = '7233';
const ADDRESS = /^(?:(grpcs?|https?):\/\/)?(\[[\da-f:.]+\]|[^\s:/@?#[\]]+)(?::(\d{1,5}))?\/?$/i;
const LOOPBACK = /^(localhost|127\.[\d.]+|\[::1\])$/i;

export interface Endpoint {
  /** The host and the port. */
  readonly authority: string;
  /** Undefined for plain text. */
  readonly tls?: TlsOptions;
}

/** The first of these variables that has a value. */
export function fromEnvironment(...names: string[]): string | undefined {
  return names.map((name) => process.env[name]?.trim()).find(Boolean);
}

export function toEndpoints(
  addresses: string | readonly string[],
  tls: boolean | TlsOptions | undefined,
  hasKey: boolean,
): Endpoint[] {
  const list = [addresses]
    .flat()
    .flatMap((text) => String(text).split(','))
    .map((text) => text.trim())
    .filter(Boolean);
  if (typeof tls === 'string') {
    throw new TypeError('tls must be true, false or the options of node:tls, but is a text');
  }
  if (list.length === 0) throw new TypeError('the address of the server is empty');
  return list.map((address) => {
    const [, scheme, host, port] = ADDRESS.exec(address) ?? [];
    if (!host || /^\d+$/.test(host) || !URL.canParse(`http://${host}:${port ?? ''}`)) {
      throw new TypeError(
        `"${address}" is no address; write HOST:PORT, such as 127.0.0.1:${DEFAULT_PORT}`,
      );
    }
    // A key does not leave this machine in plain text, unless the user asks for that.
    const isSecure = tls ?? (scheme ? /s$/i.test(scheme) : hasKey && !LOOPBACK.test(host));
    const defaultPort = scheme?.toLowerCase() === 'https' ? '443' : DEFAULT_PORT;
    const authority = `${host}:${port ?? defaultPort}`;
    return { authority, tls: isSecure === true ? {} : isSecure || undefined };
  });
}
