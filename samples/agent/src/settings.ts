/** The flags. The launcher passes them on to the worker. */
import { parseArgs } from 'node:util';

export const USAGE = `samples/run agent [FLAGS]

  --port PORT               the port of the chat (3000)
  --data FOLDER             where the server and the tools keep their files (samples/agent/.data)
  --model-url URL           an OpenAI-compatible API, such as http://127.0.0.1:11434/v1, in place of the scripted model
  --model NAME              the model there. Its key, if it needs one, is in the variable MODEL_API_KEY
  --address HOST:PORT       a running server, in place of the sample's own
  --http-address HOST:PORT  the HTTP port of that server
  --namespace NAME          (default)
  --check                   holds a chat without a browser, kills server and worker meanwhile, and checks the result`;

export interface Endpoint {
  url: URL;
  model: string;
  key: string | undefined;
}

/** Where Steadfast is. */
export interface Server {
  address: string;
  httpAddress: string;
  namespace: string;
}

export interface Settings {
  port: number | undefined;
  data: string | undefined;
  endpoint: Endpoint | undefined;
  namespace: string;
  server: Server | undefined;
  check: boolean;
}

export function readSettings(): Settings {
  const text = { type: 'string' } as const;
  const { values } = parseArgs({
    options: {
      port: text,
      data: text,
      'model-url': text,
      model: text,
      address: text,
      'http-address': text,
      namespace: text,
      check: { type: 'boolean' },
    },
  });
  const { port, data, address, 'http-address': httpAddress, namespace = 'default', check = false } = values;
  if (port !== undefined && !(/^\d+$/.test(port) && Number(port) < 65536)) throw new Error(`--port needs a number below 65536, not "${port}"`);
  if (!address !== !httpAddress) throw new Error('--address and --http-address must be given together');
  const endpoint = readEndpoint(values['model-url'], values.model);
  if (endpoint && check) throw new Error('--check only works with the scripted model');
  const server = address && httpAddress ? { address, httpAddress: httpAddress.replace(/^http:\/\//, ''), namespace } : undefined;
  return { port: port === undefined ? undefined : Number(port), data, endpoint, namespace, server, check };
}

function readEndpoint(base: string | undefined, model: string | undefined): Endpoint | undefined {
  if (base === undefined && model === undefined) return undefined;
  if (!base || !model) throw new Error('--model-url and --model must be given together');
  if (!/^https?:\/\//.test(base) || !URL.canParse(base)) throw new Error(`--model-url needs a URL that begins with http:// or https://, not "${base}"`);
  const url = new URL(base);
  if (url.username || url.password) throw new Error('--model-url cannot have a name or a password: put the key into MODEL_API_KEY');
  url.pathname = url.pathname.replace(/(\/chat\/completions)?\/*$/, '/chat/completions');
  const key = process.env.MODEL_API_KEY?.trim() || undefined;
  if (key && /[^!-~]/.test(key)) throw new Error('MODEL_API_KEY has a space, or a character that is not ASCII');
  return { url, model, key };
}
