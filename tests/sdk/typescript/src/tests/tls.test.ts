import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { Client, Connection } from '@temporalio/client';
import { DefaultLogger, NativeConnection, Runtime, Worker } from '@temporalio/worker';
import { startServer } from '../../../../shared/node';
import { BUNDLE } from '../paths';
import { unique } from '../stage';
import { runActivity } from '../workflows';

test('a client and a worker use mutual TLS', async (context) => {
  const folder = mkdtempSync(join(tmpdir(), 'tls-'));
  context.after(() => rmSync(folder, { recursive: true }));
  const certificate = (name: string, more: string) => {
    const key = `-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key`;
    const words = `req -x509 ${key} -subj /CN=${name} -out ${name}.pem ${more}`.trim().split(' ');
    execFileSync('openssl', words, { cwd: folder, stdio: 'pipe' });
    return { crt: readFileSync(join(folder, `${name}.pem`)), key: readFileSync(join(folder, `${name}.key`)) };
  };
  const signed = '-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE';
  const serverRootCACertificate = certificate('ca', '').crt;
  const clientCertPair = certificate('worker', signed);
  certificate('server', `${signed} -addext subjectAltName=DNS:localhost`);

  const files = '--tls-cert-file server.pem --tls-key-file server.key --tls-client-ca-file ca.pem';
  const server = await startServer(['--headless', ...files.split(' ')], { cwd: folder });
  context.after(() => server.kill());
  assert.match(server.greeting, /gRPC: +localhost:\d+ \(mutual TLS/);
  const { address } = server;

  Runtime.install({ logger: new DefaultLogger('ERROR') });
  await assert.rejects(NativeConnection.connect({ address, tls: { serverRootCACertificate } }));
  const tls = { serverRootCACertificate, clientCertPair };
  const connection = await Connection.connect({ address, tls });
  const native = await NativeConnection.connect({ address, tls });
  const taskQueue = unique('queue');
  const activities = { greet: async () => 'hello' };
  const worker = await Worker.create({ connection: native, taskQueue, workflowBundle: { codePath: BUNDLE }, activities });
  const run = () =>
    new Client({ connection }).workflow.execute(runActivity, { workflowId: unique('tls'), taskQueue, args: ['greet', {}] });
  assert.equal(await worker.runUntil(run), 'hello');
  await connection.close();
  await native.close();
});
