// The section on Keycloak of docs/operate/sign-in.md, with a real Keycloak. The pages are under a path of nginx.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import test, { after, before } from 'node:test';
import { promisify } from 'node:util';
import { binary, startServer, until } from '../shared/node/index.js';
import { ADMIN_KEY, PASSWORD, Visitor } from '../ui/src/secured.js';
import { startKeycloak } from './src/keycloak.js';
import { argumentsOf, example } from './src/manual.js';
import { startNginx } from './src/nginx.js';

const BILLING = '/steadfast/namespaces/billing/workflows';

const user = (username, more) => ({
  username, firstName: username, lastName: 'Example', email: `${username}@example.com`, emailVerified: true, enabled: true,
  credentials: [{ type: 'password', value: PASSWORD }], ...more,
});
const REALM = {
  realm: 'main',
  enabled: true,
  roles: { realm: [{ name: 'billing:write' }] },
  groups: [{ name: 'platform-team' }, { name: 'guests', subGroups: [{ name: 'platform-team' }] }],
  users: [
    user('writer', { realmRoles: ['billing:write', 'default-roles-main'] }),
    user('member', { groups: ['/platform-team'] }),
    user('guest', { groups: ['/guests/platform-team'] }),
    user('unverified', { emailVerified: false }),
  ],
};
let nginx, keycloak, ownAddress;

before(async () => {
  nginx = await startNginx();
  keycloak = await startKeycloak();
  ownAddress = { 'https://steadfast.example.com': `${nginx.origin}/steadfast` };
  await keycloak.admin('POST', '', REALM);
  await keycloak.admin('POST', '/main/clients', JSON.parse(example('sign-in.md', 'protocolMappers', ownAddress)));
  const [{ secret }] = await keycloak.admin('GET', '/main/clients?clientId=steadfast');
  Object.assign(process.env, { STEADFAST_OIDC_CLIENT_SECRET: secret, STEADFAST_ADMIN_KEY: ADMIN_KEY, STEADFAST_ADMIN_PASSWORD: PASSWORD });
});
after(() => Promise.all([nginx?.stop(), keycloak?.stop()]));

/// A server for one test.
async function start(t, ...flags) {
  const command = example('sign-in.md', '/realms/main', { ...ownAddress, 'https://id.example.com': keycloak.origin });
  const server = await startServer([...argumentsOf('steadfast dev', command), '--ui-port', nginx.uiPort, '-n', 'billing', ...flags]);
  t.after(() => server.stop());
  return server;
}

const grant = (server, args) => promisify(execFile)(binary(), ['access', 'grant', ...args, '--address', server.address, '--api-key', ADMIN_KEY]);

/// Signs in with Keycloak's form, and opens a page.
async function visit(username, path) {
  const [here, there] = [new Visitor(nginx.origin), new Visitor(keycloak.origin)];
  const form = await there.request((await here.request('/steadfast/sign-in/sso?next=/account')).location);
  assert.equal(form.status, 200, form.text);
  const action = form.html.match(/ action="([^"]+)"/)[1].replaceAll('&amp;', '&');
  const back = await here.request((await there.post(action, { username, password: PASSWORD })).location);
  assert.equal(back.location, '/steadfast/account', back.text);
  return here.request(path);
}

test('a realm role is a role in its namespace, and no more', async (t) => {
  await start(t);
  assert.match((await visit('writer', '/steadfast/account')).text, /sso:writer@example\.com.*billing/s);
  assert.equal((await visit('writer', BILLING)).status, 200);
  assert.equal((await visit('writer', '/steadfast/namespaces/default/workflows')).status, 403);
  assert.equal((await visit('guest', BILLING)).status, 403);
});

test('a group is named by its full path', async (t) => {
  const server = await start(t);
  await grant(server, ['group:platform-team', '*:admin']);
  assert.equal((await visit('member', BILLING)).status, 403);
  await grant(server, argumentsOf('steadfast access grant', example('sign-in.md', 'group:/')));
  assert.equal((await visit('member', BILLING)).status, 200);
  assert.equal((await visit('guest', BILLING)).status, 403);
});

test('a visitor with an unverified address is a UUID, and the log says why', async (t) => {
  const server = await start(t);
  assert.match((await visit('unverified', '/steadfast/account')).text, /Signed in as sso:[0-9a-f-]{36}/);
  await until(() => server.log.includes('does not say that the e-mail address is verified'));
});

test('the log names the missing claim realm_access.roles, and its advice works', async (t) => {
  const server = await start(t, '--oidc-permissions-claim', 'realm_access.roles');
  assert.equal((await visit('writer', BILLING)).status, 403);
  await until(() => /sso:writer@example.com gets no roles from the claim realm_access\.roles.*Add to ID token/.test(server.log));

  const scope = (await keycloak.admin('GET', '/main/client-scopes')).find(({ name }) => name === 'roles');
  const mapper = scope.protocolMappers.find(({ name }) => name === 'realm roles');
  mapper.config['id.token.claim'] = 'true';
  await keycloak.admin('PUT', `/main/client-scopes/${scope.id}/protocol-mappers/models/${mapper.id}`, mapper);
  assert.equal((await visit('writer', BILLING)).status, 200);
});
