// A real provider of OpenID Connect, which tests can make fail or lie.

import { generateKeyPairSync, sign } from 'node:crypto';
import { createServer } from 'node:http';
import Provider from 'oidc-provider';

/// The secret has characters that the client must escape.
export const CLIENT = { id: 'steadfast', secret: 'a client secret: 100% +odd&' };
const newKey = () => generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey;
const KEY = newKey();
export const OTHER_KEY = newKey();

/// The same token with other claims, signed with `key`.
function changed(token, { key = KEY, ...claims }) {
  const [header, payload] = token.split('.');
  const all = { ...JSON.parse(Buffer.from(payload, 'base64url')), ...claims };
  const text = `${header}.${Buffer.from(JSON.stringify(all)).toString('base64url')}`;
  return `${text}.${sign('sha256', Buffer.from(text), key).toString('base64url')}`;
}

/// The provider's own page: it asks for a name, and believes it.
async function interact(provider, request, response) {
  const { params } = await provider.interactionDetails(request, response);
  const accountId = new URL(request.url, provider.issuer).searchParams.get('login');
  if (!accountId) {
    const page = '<link rel="icon" href="data:,"><form><label>Login <input name="login"></label><button>Continue</button></form>';
    return response.setHeader('content-type', 'text/html').end(page);
  }
  if (accountId === 'banned') return provider.interactionFinished(request, response, { error: 'access_denied' });
  const grant = new provider.Grant({ accountId, clientId: CLIENT.id });
  grant.addOIDCScope(params.scope);
  await provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
}

/// Listens, but breaks off all connections until `open` is called. `accounts` has the claims of each login. The claims
/// in `lies` replace those of the next ID tokens. `accessTokens` are all that the provider has given out. `stall` may return a
/// promise, for which the answer to that code waits.
export async function startProvider(accounts) {
  let serve = (request) => request.destroy();
  const server = createServer((request, response) => serve(request, response));
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  // Another site than the web UI, as in real life.
  const state = { issuer: `http://localhost:${server.address().port}`, lies: undefined, stall: undefined, accessTokens: [] };
  const open = (callback) => {
    const provider = new Provider(state.issuer, {
      clients: [{ client_id: CLIENT.id, client_secret: CLIENT.secret, redirect_uris: [callback] }],
      jwks: { keys: [{ ...KEY.export({ format: 'jwk' }), kid: 'one' }] },
      cookies: { keys: ['for tests'] },
      pkce: { required: () => true },
      claims: { email: ['email', 'email_verified'], profile: ['groups', 'permissions'] },
      features: { devInteractions: { enabled: false } },
      ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
      findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, ...accounts[sub] }) }),
    });
    provider.use(async (context, next) => {
      await next();
      if (context.path === '/token') await state.stall?.(context.oidc.params.code);
      if (!context.body?.id_token) return;
      state.accessTokens.push(context.body.access_token);
      if (state.lies) context.body.id_token = changed(context.body.id_token, state.lies);
    });
    const rest = provider.callback();
    serve = (request, response) => (request.url.startsWith('/interaction/') ? interact(provider, request, response) : rest(request, response));
  };
  const close = () => {
    server.closeAllConnections();
    server.close();
  };
  return Object.assign(state, { open, close });
}
