// Sign-in by password, key and single sign-on; what ends a session; and what attackers try.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { tmpdir } from 'node:os';
import test, { after } from 'node:test';
import { promisify } from 'node:util';
import { codec, startCodecServer } from '../src/codec.js';
import { binary } from '../src/own_server.js';
import { CLIENT, OTHER_KEY, startProvider } from '../src/provider.js';
import { ADMIN_KEY, PASSWORD, Visitor, startSecured } from '../src/secured.js';
import { MissedWindow, until, withTimeWindow } from '../src/until.js';

const provider = await startProvider({
  ada: { email: 'Ada@example.com', email_verified: true, permissions: ['shop:read'], groups: ['ops'] },
  mallory: { email: 'ada@example.com', email_verified: false },
  grace: { email: 'grace@example.com', email_verified: true },
  joiner: { groups: Array.from({ length: 2000 }, (_, number) => `${number}`.padEnd(100, 'g')) },
});
const codecServer = await startCodecServer();
const folder = mkdtempSync(`${tmpdir()}/steadfast-sign-in-`);
writeFileSync(`${folder}/secret`, `${CLIENT.secret}\n`);
const SSO = ['--oidc-issuer', provider.issuer, '--oidc-client-id', CLIENT.id, '--oidc-client-secret-file', `${folder}/secret`];
const OPTIONS = [
  '--in-memory=false', '-f', `${folder}/data.db`, '-n', 'shop,billing', ...SSO,
  '--ui-codec-endpoint', codecServer.address, '--ui-codec-pass-access-token',
];
let server = await startSecured(...OPTIONS);
const { checkPage, closePage, open, text, UI } = await import('../src/browser.js');
const { ADDRESS, space } = await import('../src/space.js');
after(async () => {
  provider.close();
  codecServer.close();
  await server.stop();
  rmSync(folder, { recursive: true });
});

const visitor = (headers) => new Visitor(server.ui, headers);
const SESSION = 'steadfast-session';
const REFUSED = 'AUDIT_OUTCOME_REFUSED';
const press = (page, name) => page.getByRole('button', { name, exact: true }).click();
const follow = (page, name) => page.locator('main').getByRole('link', { name }).click();

/// Signs in at the provider, and returns the address to which it sends the browser back.
async function atProvider(who, login) {
  const there = new Visitor(provider.issuer);
  let address = (await who.request('/sign-in/sso?next=/namespaces/shop')).location;
  while (!address.startsWith(server.ui)) {
    address = (await there.request(address.includes('/interaction/') ? `${address}?login=${login}` : address)).location;
  }
  return address;
}

async function withSso(login) {
  const who = visitor();
  assert.equal((await who.request(await atProvider(who, login))).location, '/namespaces/shop');
  return who;
}

test('a provider that is down at the start stops nothing, and is used when it is back', async () => {
  const answer = await visitor().request('/sign-in/sso');
  assert.equal(answer.status, 503);
  assert.match(answer.text, /the provider does not answer/);
  assert.equal(await (await visitor().signIn({ key: ADMIN_KEY })).whoAmI(), 'key:admin');
  provider.open(`${server.ui}/sign-in/callback`);
  await until(async () => (await visitor().request('/sign-in/sso')).status === 303, 'the provider');
});

test('a user signs in, comes to the wanted page, changes the password and signs out', async () => {
  await server.user('alice', 'shop:read');
  await checkPage('/sign-in', 'sign-in');
  const { page, close } = await open('/namespaces/shop/workflows?query=WorkflowId%3D%27a%27');
  await page.getByLabel('User name').fill('alice');
  await page.getByLabel('Password').fill(PASSWORD);
  await press(page, 'Sign in');
  assert.equal(page.url(), `${UI}/namespaces/shop/workflows?query=WorkflowId%3D%27a%27`);
  assert.match(await text(page), /Your role in shop is read\. Starting, changing and ending need write/);
  assert.doesNotMatch(await page.evaluate(() => document.cookie), /steadfast/);
  await page.goto(UI);
  assert.equal(page.url(), `${UI}/namespaces/shop`);

  const elsewhere = await visitor().signIn({ name: 'alice' });
  await page.getByRole('link', { name: 'Account of user:alice' }).click();
  await follow(page, 'Change password…');
  for (const [current, answer] of [['a guess', /This is not your password/], [PASSWORD, /Your password is changed/]]) {
    await page.getByLabel('Current password').fill(current);
    await page.getByLabel('New password', { exact: true }).fill('another long password');
    await page.getByLabel('Repeat the new password').fill('another long password');
    await press(page, 'Change the password');
    assert.match(await text(page), answer);
  }
  assert.equal(await elsewhere.whoAmI(), undefined);
  await press(page, 'Sign out');
  assert.match(await text(page), /You have signed out/);
  await close();
  const done = await server.audit({ principal: 'user:alice', outcome: 'AUDIT_OUTCOME_DONE', oldestFirst: true });
  assert.deepEqual(done.map((entry) => entry.action), ['SignIn', 'SignIn', 'SetPassword', 'SignIn', 'SignOut']);
});

test('an admin signs in with a key, and manages keys, users and roles', async () => {
  const { page, close } = await open('/access');
  await page.getByLabel('Or with an API key').fill(ADMIN_KEY);
  await press(page, 'Sign in with the key');
  await follow(page, 'API keys');
  await follow(page, 'New API key…');
  await page.getByLabel('Name', { exact: true }).fill('reports');
  await page.getByLabel('Namespace').fill('shop');
  await press(page, 'Create');
  const key = await text(page, '#key');
  const holder = await visitor().signIn({ key });
  assert.equal((await holder.request('/namespaces/shop')).status, 200);
  await follow(page, 'Done');
  assert.ok(!(await page.content()).includes(key));
  await page.locator('tr', { hasText: 'reports' }).getByRole('link', { name: 'Revoke…' }).click();
  assert.match(await text(page), /is refused from its next call on.*It has read in shop/s);
  await press(page, 'Revoke');
  assert.equal(await holder.whoAmI(), undefined);

  await follow(page, 'Users');
  await follow(page, 'New user…');
  await page.getByLabel('Name', { exact: true }).fill('bob');
  await page.getByLabel('New password', { exact: true }).fill(PASSWORD);
  await page.getByLabel('Repeat the new password').fill(PASSWORD);
  await press(page, 'Create');
  const bob = await visitor().signIn({ name: 'bob' });
  const refusal = await bob.request('/namespaces/shop/start-workflow');
  assert.match(refusal.text, /need the role write in shop.*Nothing was changed.*signed in as user:bob, with read in default/s);
  await follow(page, 'Grant a role…');
  await page.getByLabel('Namespace').fill('shop');
  await page.getByLabel('Role', { exact: true }).selectOption('write');
  await press(page, 'Grant');
  assert.equal((await bob.post('/namespaces/shop/start-workflow', { id: 'by-bob', type: 'Order', queue: 'orders' })).status, 303);
  const { history } = await server.api('namespaces/shop/workflows/by-bob/history');
  assert.equal(history.events[0].workflowExecutionStartedEventAttributes.identity, 'user:bob (web UI)');
  await page.locator('tr', { hasText: /shop.*user:bob/ }).getByRole('link', { name: 'Revoke…' }).click();
  await press(page, 'Revoke the role');
  assert.equal((await bob.request('/namespaces/shop')).status, 403);
  await follow(page, 'user:bob');
  await follow(page, 'Delete…');
  await press(page, 'Delete');
  assert.equal(await bob.whoAmI(), undefined);
  await close();
});

test('single sign-on gives the roles of the token, of the person and of the groups', async () => {
  const { page, close } = await open('/namespaces/shop/schedules');
  await follow(page, 'Continue with single sign-on');
  await page.getByLabel('Login').fill('ada');
  await press(page, 'Continue');
  await page.waitForURL(`${UI}/namespaces/shop/schedules`);
  await server.grant('group:ops', 'billing:write');
  await server.grant('sso:ada@example.com', 'default:admin');
  await page.goto(`${UI}/account`);
  assert.match(await text(page), /sso:ada@example.com.*billing\s+write.*default\s+admin.*shop\s+read/s);
  await close();
  const mallory = await withSso('mallory');
  assert.equal(await mallory.whoAmI(), 'sso:mallory');
  assert.equal((await mallory.request('/')).location, '/account');
});

test('the server reads the file of the client secret for each sign-in', async () => {
  const ada = visitor();
  const callback = await atProvider(ada, 'ada');
  writeFileSync(`${folder}/secret`, 'wrong');
  const answer = await ada.request(callback);
  writeFileSync(`${folder}/secret`, CLIENT.secret);
  assert.equal(answer.status, 401);
  assert.equal(await (await withSso('ada')).whoAmI(), 'sso:ada@example.com');
});

test('while the file of the client secret is empty or missing, the server uses the secret from its start', async (t) => {
  t.after(() => writeFileSync(`${folder}/secret`, CLIENT.secret));
  for (const damage of [(file) => writeFileSync(file, '\n'), rmSync]) {
    damage(`${folder}/secret`);
    assert.equal(await (await withSso('ada')).whoAmI(), 'sso:ada@example.com');
  }
});

test('an e-mail address names the same person in any case, and nobody can choose it as a subject', async () => {
  const [grace, about] = [await withSso('grace'), 'principals/sso:GRACE@example.com'];
  const opens = async (who) => (await who.request('/namespaces/billing')).status === 200;
  for (const undo of [() => server.revoke('sso:grace@EXAMPLE.com', 'billing:read'), () => server.remove('sso:Grace@example.com')]) {
    await server.grant('sso:Grace@Example.com', 'billing:read');
    assert.deepEqual([await opens(grace), await opens(await withSso('grace@example.com'))], [true, false]);
    await undo();
    assert.equal(await opens(grace), false);
  }
  await server.api(`${about}/end-sessions`, {});
  assert.equal(await grace.whoAmI(), undefined);
  assert.equal((await server.audit({ principal: 'sso:Grace@Example.com', action: 'SignIn' })).length, 1);
});

test('the answer of the provider works once, and only in the browser that asked', async () => {
  const refused = async (who, address, reason) => {
    const answer = await who.request(address);
    assert.deepEqual([answer.status, await who.whoAmI()], [401, undefined]);
    assert.match(answer.text, reason);
  };
  const [ada, victim] = [visitor(), visitor()];
  const [callback, victimsCallback] = [await atProvider(ada, 'ada'), await atProvider(victim, 'ada')];
  const [thief, code] = [ada.copy(), new URL(callback).searchParams.get('code')];
  await refused(victim, callback, /not begun in this browser/);
  await refused(ada, callback.replace(/(state=[^&]+)/, '$1x'), /not begun in this browser/);
  await refused(ada, callback.replace(/iss=[^&]+/, 'iss=https://other.example'), /another issuer/);
  await refused(ada, callback.replace(/iss=[^&]+/, ''), /lacks the parameter `iss`/);
  // The code of another attempt does not fit this one's PKCE verifier.
  const other = visitor();
  const foreignCode = new URL(await atProvider(other, 'ada')).searchParams.get('code');
  await refused(victim, victimsCallback.replace(/code=[^&]+/, `code=${foreignCode}`), /invalid_grant/);
  assert.equal((await ada.request(callback)).status, 303);
  await refused(thief, callback, /has been used already/);
  await refused(other, await atProvider(other, 'banned'), /access_denied/);
  const logged = JSON.stringify(await server.audit({ action: 'SignIn', outcome: REFUSED }));
  assert.ok(logged.includes('not begun in this browser') && !logged.includes(code));
});

test('a stranger who floods the provider with wrong codes does not delay visitors from other addresses', async () => {
  const stranger = visitor();
  const callback = (await atProvider(stranger, 'mallory')).replace(/code=[^&]+/, 'code=wrong');
  const cookie = [...stranger.cookies].map((pair) => pair.join('=')).join('; ');
  let [stalled, answered, release] = [0, 0, undefined];
  const released = new Promise((resolve) => (release = resolve));
  provider.stall = (code) => code === 'wrong' && ++stalled && released;
  const send = (done) => get(callback, { localAddress: '127.0.0.2', headers: { cookie } }, (answer) => done(answer.resume(), ++answered));
  const flood = Array.from({ length: 20 }, () => new Promise(send));
  await until(() => stalled >= 12, 'the flood');
  await withSso('grace');
  assert.equal(answered, 0);
  release();
  await Promise.all(flood);
});

test('a browser has up to three sign-ins under way, and a person may have many groups', async () => {
  const who = visitor();
  const tabs = [await atProvider(who, 'grace'), await atProvider(who, 'joiner')];
  for (const callback of tabs) assert.equal((await who.request(callback)).status, 303);
  assert.equal(await who.whoAmI(), 'sso:joiner');
  const flooded = visitor();
  for (let count = 0; count < 5; count += 1) await flooded.request('/sign-in/sso');
  assert.equal(flooded.cookies.size, 3);
});

test('a token that is not for this sign-in is refused', async (context) => {
  context.after(() => { provider.lies = undefined; });
  for (const [lies, reason] of [
    [{ nonce: 'other' }, /for another sign-in/],
    [{ nonce: undefined }, /for another sign-in/],
    [{ aud: 'other' }, /another audience/],
    [{ aud: [CLIENT.id, 'other'], azp: 'other' }, /another audience/],
    [{ iss: 'https://other.example' }, /another issuer/],
    [{ exp: 1 }, /has expired/],
    [{ key: OTHER_KEY }, /signature is not valid/],
  ]) {
    provider.lies = lies;
    const who = visitor();
    assert.match((await who.request(await atProvider(who, 'ada'))).text, reason);
    assert.equal(await who.whoAmI(), undefined);
  }
});

test('a sign-in leads to no other site', async () => {
  for (const next of ['https://other.example', '//other.example', '/\\other.example', '/\t/other.example']) {
    assert.equal((await visitor().post('/sign-in', { key: ADMIN_KEY, next })).location, '/');
  }
});

test('old, planted and stolen cookies open nothing', async () => {
  const { key, name } = await server.key('cookies', ['shop:write']);
  const owner = visitor();
  owner.cookies.set(SESSION, 'planted');
  const planter = owner.copy();
  const old = (await owner.signIn({ key })).copy();
  const signedOut = (await owner.signIn({ key })).copy();
  assert.deepEqual([await planter.whoAmI(), await old.whoAmI(), await signedOut.whoAmI()], [undefined, undefined, name]);
  await owner.post('/sign-out');
  assert.equal(await signedOut.whoAmI(), undefined);

  await owner.signIn({ key });
  assert.equal(await owner.copy({ 'user-agent': 'curl/8' }).whoAmI(), undefined);
  assert.equal(await owner.whoAmI(), undefined);
  assert.match((await server.audit({ principal: name, outcome: REFUSED }))[0].detail, /another browser/);

  // A thief with the same kind of browser stays until somebody ends the sessions.
  const signOut = (principal) => promisify(execFile)(binary(), ['access', 'sign-out', principal, '--address', ADDRESS]);
  const admin = await visitor().signIn({ key: ADMIN_KEY });
  for (const end of [() => signOut(name), () => owner.post('/account/sign-out-everywhere')]) {
    const [thief, second] = [(await owner.signIn({ key })).copy(), await visitor().signIn({ key })];
    assert.equal(await thief.whoAmI(), name);
    await end();
    assert.deepEqual([await thief.whoAmI(), await second.whoAmI(), await admin.whoAmI()], [undefined, undefined, 'key:admin']);
  }
  await assert.rejects(signOut('user:misspelt'), /no principal/);
  const byOther = await fetch(`${server.http}/api/v1/principals/key:admin/end-sessions`, { method: 'POST', body: '{}', headers: { authorization: `Bearer ${key}` } });
  assert.equal(byOther.status, 403);
});

test('a cookie opens only pages, and a proxy can send a token instead', async () => {
  const admin = await visitor().signIn({ key: ADMIN_KEY });
  for (const address of [`${server.http}/api/v1/namespaces`, '/metrics']) assert.equal((await admin.request(address)).status, 403, address);
  assert.equal((await admin.post('/namespaces/shop/task-queues/q/nexus-services/s/o')).status, 403);
  assert.equal(await visitor({ authorization: `Bearer ${ADMIN_KEY}` }).whoAmI(), 'key:admin');
  assert.equal((await visitor({ authorization: 'Bearer wrong' }).request('/')).status, 401);
});

test('a form needs the token of its session, and must come from this site', async () => {
  const [admin, other] = [await visitor().signIn({ key: ADMIN_KEY }), await visitor().signIn({ key: ADMIN_KEY })];
  const grant = (values, headers) => admin.post('/access/grant', { principal: 'jwt:attacker', namespace: '*', role: 'admin', ...values }, headers);
  for (const [values, headers] of [
    [{ csrf: '' }],
    [{ csrf: other.token }, { origin: server.ui }],
    [{}, { origin: 'https://other.example' }],
    [{}, { origin: 'http://127.0.0.1:1', 'sec-fetch-site': 'same-site' }],
  ]) {
    assert.equal((await grant(values, headers)).status, 403, JSON.stringify([values, headers]));
  }
  assert.equal((await visitor().post('/sign-in', { key: ADMIN_KEY }, { origin: 'http://127.0.0.1:1' })).status, 403);
  assert.doesNotMatch(JSON.stringify(await server.api('principals')), /attacker/);
  assert.equal((await grant()).status, 303);
});

test('guessing is slowed down, shows no names, and does not lock the user out', async () => {
  await server.user('carol', 'shop:read');
  const carol = await visitor().signIn({ name: 'carol' });
  const guesses = async (name) => {
    const answers = await Promise.all(Array.from({ length: 8 }, () => visitor().post('/sign-in', { name, password: 'a wrong guess' })));
    return answers.map(({ status, text }) => `${status} ${text.replace(/\d+ s/, '')}`).sort();
  };
  const known = await guesses('carol');
  assert.deepEqual(known.map((answer) => answer.slice(0, 3)), [...Array(5).fill('401'), ...Array(3).fill('429')]);
  assert.deepEqual(await guesses('my-password-in-the-wrong-field'), known);
  assert.equal((await visitor().post('/sign-in', { name: 'carol', password: PASSWORD })).status, 429);
  await carol.signIn({ name: 'carol' });
  const logged = JSON.stringify(await server.audit({ action: 'SignIn', outcome: REFUSED }));
  assert.match(logged, /user:carol/);
  assert.doesNotMatch(logged, /wrong-field|wrong guess/);
});

test('a user who changes the password during an attack stays signed in, and the browser stays known', async () => {
  await server.user('dave', 'shop:read');
  const dave = await visitor().signIn({ name: 'dave' });
  await until(async () => (await visitor().post('/sign-in', { name: 'dave', password: 'a wrong guess' })).status === 429, 'the last guess');
  const password = 'another long password';
  const answer = await dave.post('/account/password', { current: PASSWORD, password, repeat: password });
  assert.deepEqual([answer.location, await dave.whoAmI()], ['/account?changed', 'user:dave']);
  await dave.signIn({ name: 'dave', password });
});

test('an expired key ends its session, and an open page says so', async (t) => {
  const { page, key } = await withTimeWindow(t.name, async (scale) => {
    const { page } = await open('/sign-in?next=/namespaces/shop');
    const [began, seconds] = [performance.now(), 5 * scale];
    const { key } = await server.key(`brief-${scale}`, ['shop:read'], `${seconds}s`);
    await page.getByLabel('Or with an API key').fill(key);
    await press(page, 'Sign in with the key');
    if (performance.now() - began < seconds * 1000) return { page, key };
    await closePage(page);
    throw new MissedWindow(`the sign-in took longer than the key's ${seconds} s`);
  });
  await page.locator('#live', { hasText: 'Signed out' }).click();
  await page.getByLabel('Or with an API key').fill(key);
  await press(page, 'Sign in with the key');
  assert.match(await text(page), /This key has expired/);
  await closePage(page);
});

test('sessions outlive the server, and its files have none of their secrets', async () => {
  const s = await space('sealed');
  const payloads = await codec.encode([{ metadata: { encoding: Buffer.from('json/plain') }, data: Buffer.from('"in the clear"') }]);
  await s.service.startWorkflowExecution({ namespace: s.namespace, workflowId: 'w', workflowType: { name: 'T' }, taskQueue: { name: 'q' }, input: { payloads } });
  await s.close();
  await server.grant('group:ops', `${s.namespace}:read`);
  const [ada, admin, gone] = [await withSso('ada'), await visitor().signIn({ name: 'admin' }), await visitor().signIn({ key: ADMIN_KEY })];
  const accessToken = provider.accessTokens.at(-1);
  await gone.copy().post('/sign-out');
  await server.stop();
  const files = Buffer.concat(readdirSync(folder).filter((name) => name.startsWith('data')).map((name) => readFileSync(`${folder}/${name}`)));
  assert.ok(files.includes('sso:ada@example.com'));
  for (const secret of [accessToken, ada.cookies.get(SESSION), admin.cookies.get(SESSION), PASSWORD]) assert.ok(!files.includes(secret));

  server = await startSecured(...OPTIONS);
  for (const who of [ada, admin, gone]) who.ui = server.ui;
  assert.deepEqual([await admin.whoAmI(), await gone.whoAmI()], ['user:admin', undefined]);
  assert.match((await ada.request(s.path('workflows', 'w'))).text, /in the clear/);
  assert.equal(codecServer.calls.at(-1).authorization, `Bearer ${accessToken}`);
});

test('behind https, cookies are secure; and a page that updates itself keeps no session alive', async (context) => {
  const other = await startSecured('--ui-url', 'https://steadfast.example.com/', '--session-idle-timeout', '1s', ...SSO);
  context.after(other.stop);
  const who = new Visitor(other.ui);
  // Single sign-on moves to that address, but only once: this is also what a proxy that changes the host looks like.
  const moved = new URL((await who.request('/sign-in/sso?next=/audit')).location);
  assert.deepEqual([moved.origin, moved.searchParams.get('next'), who.cookies.size], ['https://steadfast.example.com', '/audit', 0]);
  assert.ok((await who.request(moved.pathname + moved.search)).location.startsWith(provider.issuer));
  const { headers } = await who.post('/sign-in', { key: ADMIN_KEY }, { origin: 'https://steadfast.example.com', 'sec-fetch-site': 'same-origin' });
  assert.match(headers.get('set-cookie'), /^__Host-steadfast-session=[\w-]{43}; Path=\/; Max-Age=43200; HttpOnly; SameSite=Lax; Secure$/);
  assert.match(headers.get('strict-transport-security'), /max-age/);
  await until(async () => !(await who.whoAmI({ 'x-refresh': '1' })), 'the end of the session');
});
