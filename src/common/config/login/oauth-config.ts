import type { HttpProxies } from '../http-proxies.ts';
import type { BrokerKeyName } from '../keys/broker-keys.ts';
import { MODULE_FOR } from '../keys/module-hints.ts';
import type { Parsed } from '../listeners.ts';
import type { KeyProblem, MechanismValues } from './mechanism-values.ts';
import {
  readStrimziLogin,
  readStrimziValidator,
  STRIMZI_LOGIN,
  STRIMZI_VALIDATOR,
  type StrimziRules,
  unreadStrimziChecks,
} from './strimzi-options.ts';

/* The configuration of OAUTHBEARER: how a listener checks tokens, and where a node gets its own. */

/** How the tokens of connecting clients are validated. */
export type TokenChecks = SignedTokenChecks | UnsecuredTokenChecks;

interface ClaimNames {
  /** The claim with the name of the user. */
  readonly userClaim: string;
  readonly scopeClaim: string;
  readonly clockSkewMs: number;
}

export interface SignedTokenChecks extends ClaimNames {
  readonly kind: 'signed';
  /** Where the public keys are: `file:`, `http:` or `https:`. */
  readonly keysUrl: string;
  readonly refreshMs: number;
  readonly retryBackoffMs: number;
  readonly retryBackoffMaxMs: number;
  /** `undefined` for any. */
  readonly issuer: string | undefined;
  /** A token must name one of them; empty for any. */
  readonly audiences: readonly string[];
  /** The `ssl.*` values for connecting to the JWKS endpoint. */
  readonly tlsValues: ReadonlyMap<string, string>;
  readonly proxies?: HttpProxies | undefined;
  /** Defined if the listener names Strimzi's handler. */
  readonly strimzi?: StrimziRules;
}

/** Unsigned tokens, for tests: any claimed identity is accepted. */
export interface UnsecuredTokenChecks extends ClaimNames {
  readonly kind: 'unsecured';
  readonly requiredScope: readonly string[];
}

/** Where a node or a client gets the tokens that it logs in with. */
export type TokenOrigin =
  | {
      readonly kind: 'server';
      readonly url: string;
      /** May be missing with an assertion, which names the client too. */
      readonly clientId: string | undefined;
      /** `undefined` with an assertion. */
      readonly clientSecret: string | undefined;
      readonly assertion: Assertion | undefined;
      /** Whether the assertion is the grant itself (`jwt-bearer`), instead of replacing the client secret. */
      readonly isGrantedByAssertion: boolean;
      readonly scope: string | undefined;
      readonly audience?: string | undefined;
      /** Whether id and secret are URL-encoded before they go into the header, as RFC 6749 says. */
      readonly isEncoded: boolean;
      readonly timeoutMs: number;
      readonly retryBackoffMs: number;
      readonly retryBackoffMaxMs: number;
      readonly tlsValues: ReadonlyMap<string, string>;
      readonly proxies?: HttpProxies | undefined;
    }
  | { readonly kind: 'file'; readonly url: string }
  | {
      readonly kind: 'unsecured';
      readonly claims: ReadonlyMap<string, unknown>;
      readonly lifetimeMs: number;
    };

/** A signed client assertion (RFC 7523): read from a file, or signed with a private key. Paths are absolute. */
export type Assertion =
  | { readonly kind: 'file'; readonly path: string }
  | {
      readonly kind: 'signed';
      readonly algorithm: string;
      readonly keyPath: string;
      readonly passphrase: string | undefined;
      /** A file with more header fields and claims. */
      readonly templatePath: string | undefined;
      readonly claims: ReadonlyMap<string, string>;
      readonly expiresInSeconds: number;
      readonly notBeforeSeconds: number;
      readonly hasId: boolean;
    };

/** A login by OAUTHBEARER. */
export interface TokenLogin {
  readonly origin: TokenOrigin;
  /** The SASL extensions sent with the token. */
  readonly extensions: ReadonlyMap<string, string>;
  readonly refresh: TokenRefresh;
}

/** When a token is replaced: `sasl.login.refresh.*`. */
export interface TokenRefresh {
  /** The fraction of a token's lifetime after which it is refreshed. */
  readonly windowFactor: number;
  readonly windowJitter: number;
  readonly minPeriodMs: number;
  /** The minimum time between the refresh and the token's expiry. */
  readonly bufferMs: number;
}

const PACKAGE = 'org.apache.kafka.common.security.oauthbearer';
export const UNSECURED_VALIDATOR = `${PACKAGE}.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler`;
const UNSECURED_LOGIN = `${PACKAGE}.internals.unsecured.OAuthBearerUnsecuredLoginCallbackHandler`;
/** Earlier Kafka versions had the validator and login handlers in `secured` packages. */
const VALIDATORS: readonly string[] = ['', '.secured', '.internals.secured'].map(
  each => `${PACKAGE}${each}.OAuthBearerValidatorCallbackHandler`,
);
const LOGINS: readonly string[] = VALIDATORS.map(name => name.replace('Validator', 'Login'));

const SERVER_HANDLER = 'sasl.server.callback.handler.class';
const LOGIN_HANDLER = 'sasl.login.callback.handler.class';
const KEYS_URL = 'sasl.oauthbearer.jwks.endpoint.url';
const TOKEN_URL = 'sasl.oauthbearer.token.endpoint.url';
const URL_ENCODE = 'sasl.oauthbearer.header.urlencode';
const JWT_VALIDATOR = 'sasl.oauthbearer.jwt.validator.class';
const JWT_RETRIEVER = 'sasl.oauthbearer.jwt.retriever.class';

const DEFAULT_TIMEOUT_MS = 10_000;
const UNSECURED_LIFETIME_SECONDS = 3600;

/** Whether the class is a token validator that this broker has a built-in equivalent of. */
export function isTokenValidator(className: string): boolean {
  return [UNSECURED_VALIDATOR, STRIMZI_VALIDATOR, ...VALIDATORS].includes(className);
}

/** Returns a listener's token checks, or all problems with their configuration. */
export function tokenChecksOf(values: MechanismValues): TokenChecks | KeyProblem[] {
  const handler = textOf(values, SERVER_HANDLER);
  const unread = handler === STRIMZI_VALIDATOR ? [] : unreadStrimziChecks(values);
  if (unread.length > 0) return unread;
  for (const key of ['sasl.oauthbearer.expected.audience', 'sasl.oauthbearer.expected.issuer'] as const) {
    if (!values.options.get(key) || values.options.get(key) === textOf(values, key)) continue;
    const problem = `has the option ${key}, which would be ignored there. Move it to a line of its own`;
    return [{ key: 'sasl.jaas.config', problem }];
  }
  if (handler === UNSECURED_VALIDATOR) return unsecuredChecks(values);
  if (values.options.get('unsecuredValidatorRequiredScope')) {
    const problem = `has unsecuredValidatorRequiredScope, which is not checked in signed tokens. Remove it; ${MODULE_FOR.tokens}`;
    return [{ key: 'sasl.jaas.config', problem }];
  }
  if (handler === STRIMZI_VALIDATOR) return strimziChecks(values);
  if (handler !== undefined && !VALIDATORS.includes(handler)) {
    const problem =
      'is refused: classes for the Java virtual machine cannot be loaded. This broker checks tokens as ' +
      `${VALIDATORS[0]} does; name that one, or none. For checks of your own, ${MODULE_FOR.tokens}`;
    return [{ key: SERVER_HANDLER, problem }];
  }
  const problems: KeyProblem[] = [];
  const report = (key: BrokerKeyName, problem: string): void => void problems.push({ key, problem });
  const validator = textOf(values, JWT_VALIDATOR);
  if (validator !== undefined && !/\.oauthbearer\.(Default|Broker)JwtValidator$/.test(validator)) {
    report(JWT_VALIDATOR, `must be ${PACKAGE}.BrokerJwtValidator, or not be given; ${MODULE_FOR.tokens}`);
  }
  const keysUrl = textOf(values, KEYS_URL);
  if (keysUrl === undefined) {
    report(
      KEYS_URL,
      'is missing: it leads to the public keys of those who sign tokens (JWKS). Without it Apache Kafka takes tokens ' +
        'that nobody has signed. For a test, ask for that by name: ' +
        `listener.name.<listener>.oauthbearer.${SERVER_HANDLER}=${UNSECURED_VALIDATOR}`,
    );
    return problems;
  }
  const urlProblem = problemOfUrl(keysUrl);
  if (urlProblem !== undefined) report(KEYS_URL, urlProblem);
  const audiences = (textOf(values, 'sasl.oauthbearer.expected.audience') ?? '')
    .split(',')
    .map(each => each.trim())
    .filter(each => each !== '');
  const issuer = textOf(values, 'sasl.oauthbearer.expected.issuer');
  const takesAnyAudience = isTrue(values, 'sasl.oauthbearer.allow.unverified.audience');
  const takesAnyIssuer = isTrue(values, 'sasl.oauthbearer.allow.unverified.issuer');
  if (audiences.length === 0 && !takesAnyAudience) {
    report(
      'sasl.oauthbearer.expected.audience',
      'is missing: without it, a token that was made for another service would be good here. It is the value of aud ' +
        'in the tokens for this cluster; sasl.oauthbearer.allow.unverified.audience=true does without it',
    );
  }
  if (issuer === undefined && !takesAnyIssuer) {
    report(
      'sasl.oauthbearer.expected.issuer',
      'is missing: it is the value of iss in the tokens for this cluster; ' +
        'sasl.oauthbearer.allow.unverified.issuer=true does without it',
    );
  }
  if (problems.length > 0) return problems;
  return {
    kind: 'signed',
    keysUrl,
    refreshMs: numberOf(values, 'sasl.oauthbearer.jwks.endpoint.refresh.ms'),
    retryBackoffMs: numberOf(values, 'sasl.oauthbearer.jwks.endpoint.retry.backoff.ms'),
    retryBackoffMaxMs: numberOf(values, 'sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms'),
    issuer,
    audiences,
    userClaim: textOf(values, 'sasl.oauthbearer.sub.claim.name') ?? 'sub',
    scopeClaim: textOf(values, 'sasl.oauthbearer.scope.claim.name') ?? 'scope',
    clockSkewMs: numberOf(values, 'sasl.oauthbearer.clock.skew.seconds') * 1000,
    tlsValues: tlsValuesOf(values),
    proxies: values.proxies,
  };
}

function strimziChecks(given: MechanismValues): TokenChecks | KeyProblem[] {
  const { values, rules, problems } = readStrimziValidator(given);
  if (problems.length > 0) return [...problems];
  const checks = tokenChecksOf(values);
  return Array.isArray(checks) || checks.kind !== 'signed' ? checks : { ...checks, strimzi: rules };
}

function strimziLogin(given: MechanismValues): TokenLogin | KeyProblem {
  const { values, audience, problems } = readStrimziLogin(given);
  const login = problems[0] ?? tokenLoginOf(values);
  if ('problem' in login || login.origin.kind !== 'server') return login;
  return { ...login, origin: { ...login.origin, audience } };
}

function unsecuredChecks({ options }: MechanismValues): UnsecuredTokenChecks | KeyProblem[] {
  const skew = options.get('unsecuredValidatorAllowableClockSkewMs')?.trim() || '0';
  if (!/^\d{1,15}$/.test(skew)) {
    const problem = 'has an unsecuredValidatorAllowableClockSkewMs that is not a number of ms';
    return [{ key: 'sasl.jaas.config', problem }];
  }
  return {
    kind: 'unsecured',
    userClaim: options.get('unsecuredValidatorPrincipalClaimName')?.trim() || 'sub',
    scopeClaim: options.get('unsecuredValidatorScopeClaimName')?.trim() || 'scope',
    requiredScope: (options.get('unsecuredValidatorRequiredScope') ?? '').split(/\s+/).filter(Boolean),
    clockSkewMs: Number(skew),
  };
}

/** Returns how this node or client gets its tokens, or the problem with that configuration. */
export function tokenLoginOf(values: MechanismValues): TokenLogin | KeyProblem {
  if (textOf(values, LOGIN_HANDLER) === STRIMZI_LOGIN) return strimziLogin(values);
  const origin = tokenOriginOf(values);
  if ('problem' in origin) return origin;
  const extensions = new Map<string, string>();
  for (const [name, value] of values.options) {
    if (!name.startsWith('extension_')) continue;
    const extension = name.slice('extension_'.length);
    if (!isExtension(extension, value)) {
      const problem = `has an option ${name} that cannot be sent: letters only in the name, and ASCII in the value`;
      return { key: 'sasl.jaas.config', problem };
    }
    extensions.set(extension, value);
  }
  return {
    origin,
    extensions,
    refresh: {
      windowFactor: numberOf(values, 'sasl.login.refresh.window.factor'),
      windowJitter: numberOf(values, 'sasl.login.refresh.window.jitter'),
      minPeriodMs: numberOf(values, 'sasl.login.refresh.min.period.seconds') * 1000,
      bufferMs: numberOf(values, 'sasl.login.refresh.buffer.seconds') * 1000,
    },
  };
}

/** Whether this is a valid SASL extension (RFC 7628, section 3.1). `auth` is reserved for the token. */
export function isExtension(name: string, value: string): boolean {
  return /^[A-Za-z]+$/.test(name) && name !== 'auth' && /^[\x21-\x7e \t\r\n]+$/.test(value);
}

function tokenOriginOf(values: MechanismValues): TokenOrigin | KeyProblem {
  const { options } = values;
  const handler = textOf(values, LOGIN_HANDLER);
  const url = textOf(values, TOKEN_URL);
  const isUnsecured = [...options.keys()].some(name => name.startsWith('unsecuredLogin'));
  if (handler === UNSECURED_LOGIN || (handler === undefined && url === undefined && isUnsecured)) {
    return unsecuredOrigin(options);
  }
  if (handler !== undefined && !LOGINS.includes(handler)) {
    const problem =
      'is refused with OAUTHBEARER: classes for the Java virtual machine cannot be loaded. Tokens are had as ' +
      `${LOGINS[0]} has them; name that one, or none`;
    return { key: LOGIN_HANDLER, problem };
  }
  const retriever = textOf(values, JWT_RETRIEVER);
  if (
    retriever !== undefined &&
    !/\.oauthbearer\.(Default|ClientCredentials|File|JwtBearer)JwtRetriever$/.test(retriever)
  ) {
    const problem = `must be ClientCredentialsJwtRetriever, FileJwtRetriever or JwtBearerJwtRetriever of ${PACKAGE}, or not be given`;
    return { key: JWT_RETRIEVER, problem };
  }
  if (url === undefined) {
    const problem = 'is missing: it is where tokens are had, of a server (https:) or in a file (file:)';
    return { key: TOKEN_URL, problem };
  }
  const urlProblem = problemOfUrl(url);
  if (urlProblem !== undefined) return { key: TOKEN_URL, problem: urlProblem };
  if (url.startsWith('file:')) return { kind: 'file', url };
  const clientId = textOf(values, 'sasl.oauthbearer.client.credentials.client.id') ?? options.get('clientId');
  const clientSecret =
    textOf(values, 'sasl.oauthbearer.client.credentials.client.secret') ?? options.get('clientSecret');
  const isGrantedByAssertion = retriever?.endsWith('.JwtBearerJwtRetriever') === true;
  const assertion = assertionOf(values, isGrantedByAssertion);
  if (assertion !== undefined && 'problem' in assertion) return assertion;
  if (assertion === undefined && (!clientId || !clientSecret)) {
    const missing = clientId ? 'secret' : 'id';
    const key = `sasl.oauthbearer.client.credentials.client.${missing}` as const;
    const option = clientId ? 'clientSecret' : 'clientId';
    return {
      key,
      problem: `is missing: ${TOKEN_URL} asks for it. ${option} in sasl.jaas.config does as well`,
    };
  }
  const timeouts = (['sasl.login.connect.timeout.ms', 'sasl.login.read.timeout.ms'] as const).map(key =>
    Number(textOf(values, key) ?? DEFAULT_TIMEOUT_MS),
  );
  return {
    kind: 'server',
    url,
    clientId,
    clientSecret: assertion === undefined ? clientSecret : undefined,
    assertion,
    isGrantedByAssertion,
    scope: textOf(values, 'sasl.oauthbearer.scope') ?? options.get('scope'),
    isEncoded: isTrue(values, URL_ENCODE),
    timeoutMs: Math.max(1, timeouts[0]! + timeouts[1]!),
    retryBackoffMs: numberOf(values, 'sasl.login.retry.backoff.ms'),
    retryBackoffMaxMs: numberOf(values, 'sasl.login.retry.backoff.max.ms'),
    tlsValues: tlsValuesOf(values),
    proxies: values.proxies,
  };
}

/** The assertion of the client; `undefined` if it has a secret. */
function assertionOf(values: MechanismValues, isNeeded: boolean): Assertion | KeyProblem | undefined {
  const pathOf = (key: BrokerKeyName): string | undefined => {
    const path = textOf(values, key);
    return path === undefined ? undefined : values.absolutePath(path);
  };
  const path = pathOf('sasl.oauthbearer.assertion.file');
  if (path !== undefined) return { kind: 'file', path };
  if (!isNeeded && textOf(values, 'sasl.oauthbearer.assertion.claim.iss') === undefined) return undefined;
  const keyPath = pathOf('sasl.oauthbearer.assertion.private.key.file');
  if (keyPath === undefined) {
    const problem = 'is missing: it is the file with the key (PEM) that signs assertions';
    return { key: 'sasl.oauthbearer.assertion.private.key.file', problem };
  }
  const claims = [
    ['aud', textOf(values, 'sasl.oauthbearer.assertion.claim.aud')],
    ['iss', textOf(values, 'sasl.oauthbearer.assertion.claim.iss')],
    ['sub', textOf(values, 'sasl.oauthbearer.assertion.claim.sub')],
  ] as const;
  return {
    kind: 'signed',
    algorithm: (textOf(values, 'sasl.oauthbearer.assertion.algorithm') ?? 'RS256').toUpperCase(),
    keyPath,
    passphrase: textOf(values, 'sasl.oauthbearer.assertion.private.key.passphrase'),
    templatePath: pathOf('sasl.oauthbearer.assertion.template.file'),
    claims: new Map(claims.flatMap(([name, value]) => (value === undefined ? [] : [[name, value]]))),
    expiresInSeconds: numberOf(values, 'sasl.oauthbearer.assertion.claim.exp.seconds'),
    notBeforeSeconds: numberOf(values, 'sasl.oauthbearer.assertion.claim.nbf.seconds'),
    hasId: isTrue(values, 'sasl.oauthbearer.assertion.claim.jti.include'),
  };
}

const CLAIM_OPTION = /^unsecuredLogin(String|Number|List)Claim_(.+)$/;

/** The claims in options such as `unsecuredLoginStringClaim_sub="alice"`. */
function unsecuredOrigin(options: ReadonlyMap<string, string>): TokenOrigin | KeyProblem {
  const claims = new Map<string, unknown>();
  for (const [name, value] of options) {
    const [, type, claim] = CLAIM_OPTION.exec(name) ?? [];
    if (claim === undefined) continue;
    // The first character of a list is its separator.
    if (type === 'List') claims.set(claim, value.slice(1).split(value.slice(0, 1)));
    else claims.set(claim, type === 'Number' ? Number(value) : value);
  }
  const lifetime = Number(options.get('unsecuredLoginLifetimeSeconds') ?? UNSECURED_LIFETIME_SECONDS);
  if (!(lifetime > 0) || [...claims.values()].some(Number.isNaN)) {
    return { key: 'sasl.jaas.config', problem: 'has a number for an unsecured token that is none' };
  }
  const principalClaim = options.get('unsecuredLoginPrincipalClaimName') ?? 'sub';
  if (!claims.get(principalClaim)) {
    const problem = `has no unsecuredLoginStringClaim_${principalClaim}: the name of the user`;
    return { key: 'sasl.jaas.config', problem };
  }
  return { kind: 'unsecured', claims, lifetimeMs: lifetime * 1000 };
}

function problemOfUrl(url: string): string | undefined {
  const parsed = parseUrl(url);
  if (!parsed.ok) return parsed.problem;
  const { protocol, host } = parsed.value;
  if (!['file:', 'http:', 'https:'].includes(protocol)) return 'must begin with https:, http: or file:';
  return protocol === 'file:' && host !== ''
    ? 'must have three slashes: file:///path/of/the/file'
    : undefined;
}

function parseUrl(url: string): Parsed<URL> {
  try {
    return { ok: true, value: new URL(url) };
  } catch {
    return { ok: false, problem: `'${url}' is not a URL` };
  }
}

function tlsValuesOf({ options, absolutePath }: MechanismValues): ReadonlyMap<string, string> {
  const values = [...options].filter(([name]) => name.startsWith('ssl.'));
  return new Map(
    values.map(([name, value]) => [name, name.endsWith('.location') ? absolutePath(value) : value]),
  );
}

/** `undefined` for no value and for an empty one. */
function textOf(values: MechanismValues, key: BrokerKeyName): string | undefined {
  return values.text(key)?.trim() || undefined;
}

function numberOf(values: MechanismValues, key: BrokerKeyName<'INT' | 'SHORT' | 'LONG' | 'DOUBLE'>): number {
  return Number(values.text(key));
}

function isTrue(values: MechanismValues, key: BrokerKeyName<'BOOLEAN'> | typeof URL_ENCODE): boolean {
  return values.text(key)?.toLowerCase() === 'true';
}
