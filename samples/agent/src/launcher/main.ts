/** Starts all that the sample needs: Steadfast, the worker and the web server. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { readSettings, type Server, USAGE } from '../settings.js';
import { serve } from '../web.js';
import { check } from './check.js';
import { Supervised } from './supervised.js';

const beside = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

/** Starts a server on free ports, which it keeps when it starts again. */
async function startSteadfast(data: string, namespace: string): Promise<{ steadfast: Supervised; server: Server; ui?: string }> {
  const args = ['dev', '--db-filename', join(data, 'steadfast.db'), '--namespace', namespace, '--log-level', 'error', '--port', '0'];
  const steadfast = new Supervised('server', process.env.STEADFAST_BIN ?? 'steadfast', args, /^Database:/);
  await steadfast.start();
  const printed = (name: string): string => new RegExp(`^${name}: +(\\S+)`, 'm').exec(steadfast.output)?.[1] ?? '';
  const [address, http, ui] = [printed('gRPC'), printed('HTTP'), printed('Web UI')];
  const port = (of: string): string => /\d+$/.exec(of)?.[0] ?? '0';
  args.splice(-1, 1, port(address), '--http-port', port(http), '--ui-port', port(ui));
  return { steadfast, ui, server: { address, httpAddress: http.replace('http://', ''), namespace } };
}

/** Says at once if `--http-address` or `--namespace` is wrong. */
async function checkServer({ httpAddress, namespace }: Server): Promise<void> {
  const url = `http://${httpAddress}/api/v1/namespaces/${encodeURIComponent(namespace)}`;
  const response = await fetch(url, { signal: AbortSignal.timeout(30_000) }).catch(() => undefined);
  if (!response) throw new Error(`no server answers at ${httpAddress}; check --http-address`);
  if (!response.ok) throw new Error(`${url} has answered ${response.status}: ${(await response.text()).slice(0, 300)}`);
}

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'steadfast-agent-'));
  process.on('exit', () => rmSync(folder, { recursive: true, maxRetries: 3 }));
  return folder;
}

async function main(): Promise<void> {
  if (process.argv.includes('--help') || process.argv.includes('-h')) return console.log(USAGE);
  const settings = readSettings();
  const data = settings.check ? temporaryFolder() : resolve(settings.data ?? beside('../../.data'));
  mkdirSync(data, { recursive: true });
  const { server, steadfast, ui } = settings.server ? { server: settings.server } : await startSteadfast(data, settings.namespace);
  await checkServer(server);
  const page = await serve(server, settings.port ?? (settings.check ? 0 : 3000));
  const flags = [...process.argv.slice(2), '--address', server.address, '--http-address', server.httpAddress, '--data', data];
  const worker = new Supervised('worker', process.execPath, [beside('../worker/main.js'), ...flags], /^ready$/);
  await worker.start();

  if (settings.check) {
    await check(page, data, () => Promise.all([steadfast?.crash(), worker.crash()]));
    process.exit(0);
  }
  console.log(`\nThe model is ${settings.endpoint ? `${settings.endpoint.model} at ${settings.endpoint.url.origin}` : 'scripted'}. Ctrl-C ends all.`);
  if (ui) console.log(`Web UI: ${ui}/namespaces/${server.namespace}/workflows`);
  console.log(`Chat:   ${page}\n`);
}

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(130));
await main().catch((error: Error) => {
  console.error(`samples/run agent: ${error.message}`);
  process.exit(1);
});
