import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { freePort } from '../../shared/node/index.js';
import { startService, temporaryFolder } from './service.js';

const VERSION = '26.5.6';
const COPY = 'org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy';

/// A new installation, with an empty database. Maven keeps the download.
function install() {
  const options = { cwd: temporaryFolder(), stdio: ['ignore', 2, 2] };
  const artifact = `org.keycloak:keycloak-quarkus-dist:${VERSION}:tar.gz`;
  execFileSync('mvn', ['--quiet', '--batch-mode', COPY, `-Dartifact=${artifact}`, `-DoutputDirectory=${options.cwd}`], options);
  execFileSync('tar', ['-xzf', `keycloak-quarkus-dist-${VERSION}.tar.gz`, '--strip-components=1'], options);
  return options.cwd;
}

async function json(url, options) {
  const answer = await fetch(url, options);
  const text = await answer.text();
  assert.ok(answer.ok, `${url}: ${text}`);
  return text && JSON.parse(text);
}

/// `admin` calls the API behind Keycloak's console, with a path below `/admin/realms`.
export async function startKeycloak() {
  const [port, username, password] = [await freePort(), 'admin', randomUUID()];
  const origin = `http://127.0.0.1:${port}`;
  // The optimizing compiler costs more than it saves in so short a run.
  const env = { KC_BOOTSTRAP_ADMIN_USERNAME: username, KC_BOOTSTRAP_ADMIN_PASSWORD: password, JAVA_OPTS_APPEND: '-XX:TieredStopAtLevel=1' };
  const flags = ['start-dev', '--http-host', '127.0.0.1', '--http-port', port];
  const stop = await startService(`${install()}/bin/kc.sh`, flags, env, `${origin}/realms/master`);

  async function admin(method, path, body) {
    // A token lasts only a minute.
    const login = new URLSearchParams({ grant_type: 'password', client_id: 'admin-cli', username, password });
    const tokens = await json(`${origin}/realms/master/protocol/openid-connect/token`, { method: 'POST', body: login });
    const headers = { authorization: `Bearer ${tokens.access_token}`, 'content-type': 'application/json' };
    return json(`${origin}/admin/realms${path}`, { method, headers, body: JSON.stringify(body) });
  }
  return { origin, admin, stop };
}
