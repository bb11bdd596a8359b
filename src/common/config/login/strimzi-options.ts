import { pathToFileURL } from 'node:url';
import type { TextKeyName } from '../keys/broker-keys.ts';
import { MODULE_FOR } from '../keys/module-hints.ts';
import { javaPropertiesOf } from '../java-properties.ts';
import type { KeyProblem, MechanismValues } from './mechanism-values.ts';

/* Reads the options of Strimzi's OAuth handlers as Apache Kafka's keys. Options without an equivalent are refused. */

export const STRIMZI_VALIDATOR = 'io.strimzi.kafka.oauth.server.JaasServerOauthValidatorCallbackHandler';
export const STRIMZI_LOGIN = 'io.strimzi.kafka.oauth.client.JaasClientOauthLoginCallbackHandler';
/** It gives each client the same principal as Kafka's default builder. */
export const STRIMZI_PRINCIPAL_BUILDER = 'io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder';

/** The checks of tokens that Strimzi has and Apache Kafka lacks. */
export interface StrimziRules {
  /** Whether the claim `typ`, or else `token_type`, must be `Bearer`. */
  readonly needsBearerType: boolean;
  /** The audience of `oauth.check.audience`. A token needs it in addition to an audience of Kafka's key. */
  readonly audience: string | undefined;
  readonly userPrefix: string;
  /** The claim that names the user of a token without the first claim, with its own prefix. */
  readonly fallback: { readonly claim: string; readonly prefix: string } | undefined;
  /** The time after the last download at which the keys are no longer trusted. */
  readonly keysExpireMs: number;
}

const TLS_OPTIONS = [
  ...['location', 'certificates', 'password', 'type'].map(name => `ssl.truststore.${name}`),
  'ssl.endpoint.identification.algorithm',
];

/** The options, without `oauth.`, that are read below or that do not change who gets in. */
const ACCEPTED: ReadonlySet<string> = new Set([
  ...TLS_OPTIONS,
  ...`jwks.endpoint.uri jwks.refresh.seconds jwks.expiry.seconds valid.issuer.uri check.issuer check.audience
  check.access.token.type validation.skip.type.check username.claim username.prefix fallback.username.claim
  fallback.username.prefix token.endpoint.uri client.id client.secret scope audience access.token.location
  client.assertion.location connect.timeout.seconds read.timeout.seconds

  config.id enable.metrics fail.fast http.retries http.retry.pause.millis include.accept.header
  jwks.refresh.min.pause.seconds max.token.expiry.seconds ssl.secure.random.implementation
  crypto.provider.bouncycastle crypto.provider.bouncycastle.position`.split(/\s+/),
]);

/** An option that is refused, unless it has the value `only`. */
type Refusal = readonly [option: string, advice: string, only?: string | boolean];

const ONLY_SIGNED = 'only signed JSON Web Tokens are checked, with the keys at oauth.jwks.endpoint.uri';
const OPEN_KEYS = 'the keys must be readable without a login, or in a file:';
const ONLY_CLIENT =
  'a token comes from oauth.access.token.location, or is requested with the credentials of a client';

const REFUSED_BY_BOTH: readonly Refusal[] = [
  ['access.token.is.jwt', ONLY_SIGNED, true],
  ['tokens.not.jwt', ONLY_SIGNED, false],
];
const REFUSED_BY_VALIDATOR: readonly Refusal[] = [
  ...REFUSED_BY_BOTH,
  ['introspection.endpoint.uri', ONLY_SIGNED],
  ['introspection.token.param.name', ONLY_SIGNED],
  ['userinfo.endpoint.uri', ONLY_SIGNED],
  ['valid.token.type', ONLY_SIGNED],
  ['custom.claim.check', MODULE_FOR.tokens],
  ['groups.claim', MODULE_FOR.tokens],
  ['groups.claim.delimiter', MODULE_FOR.tokens],
  ['force.jsonpath.username.extraction', MODULE_FOR.tokens, false],
  ['jwks.ignore.key.use', 'only keys for signatures are used', false],
  ['server.bearer.token', OPEN_KEYS],
  ['server.bearer.token.location', OPEN_KEYS],
];
const REFUSED_BY_LOGIN: readonly Refusal[] = [
  ...REFUSED_BY_BOTH,
  ['access.token', ONLY_CLIENT],
  ['refresh.token', ONLY_CLIENT],
  ['refresh.token.location', ONLY_CLIENT],
  ['password.grant.username', ONLY_CLIENT],
  ['password.grant.password', ONLY_CLIENT],
  ['client.credentials.grant.type', ONLY_CLIENT, 'client_credentials'],
  ['client.assertion', 'put the assertion into a file, and name it in oauth.client.assertion.location'],
  [
    'client.assertion.type',
    'an assertion is a JSON Web Token',
    'urn:ietf:params:oauth:client-assertion-type:jwt-bearer',
  ],
];
/** One JAAS entry serves both handlers, and each passes over the options of the other. */
const KNOWN: ReadonlySet<string> = new Set([
  ...ACCEPTED,
  ...[...REFUSED_BY_VALIDATOR, ...REFUSED_BY_LOGIN].map(([option]) => option),
]);
const EXTENSION = 'oauth.sasl.extension.';
const IS_FALSE = /^(false|no|n|0)$/i;

/** The options that mean the same as one of Kafka's keys. */
const SYNONYMS: ReadonlyMap<string, TextKeyName> = new Map<string, TextKeyName>([
  ['jwks.endpoint.uri', 'sasl.oauthbearer.jwks.endpoint.url'],
  ['valid.issuer.uri', 'sasl.oauthbearer.expected.issuer'],
  ['username.claim', 'sasl.oauthbearer.sub.claim.name'],
]);

/** The options that keep a token out, or decide the name of its user. */
const CHECKS = [
  ...SYNONYMS.keys(),
  ...`check.audience check.access.token.type custom.claim.check groups.claim valid.token.type jwks.expiry.seconds
  introspection.endpoint.uri userinfo.endpoint.uri username.prefix fallback.username.claim`.split(/\s+/),
];

/** Whether an option, without `oauth.`, may keep a token out with this value. An unknown one may. */
export function mayRestrictTokens(option: string, value: string): boolean {
  if (value === '' || IS_FALSE.test(value)) return false;
  return !KNOWN.has(option) || [...CHECKS, ...TLS_OPTIONS, 'check.issuer'].includes(option);
}

/** Returns a problem for each of Strimzi's checks that a listener without {@link STRIMZI_VALIDATOR} would skip. */
export function unreadStrimziChecks(given: MechanismValues): KeyProblem[] {
  // Variables and system properties are for the listeners with that handler, if there are any.
  const options = new StrimziOptions(
    given.hasStrimziListener ? { ...given, variable: () => undefined } : given,
    [],
  );
  return CHECKS.flatMap((option): KeyProblem[] => {
    const [value, key] = [options.text(option), SYNONYMS.get(option)];
    if (value === undefined || IS_FALSE.test(value) || (key && value === given.text(key))) return [];
    const advice =
      REFUSED_BY_VALIDATOR.find(([name]) => name === option)?.[1] ??
      `or set ${key ?? `sasl.server.callback.handler.class=${STRIMZI_VALIDATOR}`}`;
    const problem =
      `is refused: oauth.${option} would be ignored, because the listener does not name Strimzi's handler. ` +
      `Remove the option from the JAAS entry or the environment; ${advice}`;
    return [{ key: 'sasl.jaas.config', problem }];
  });
}

/** Returns the values of {@link STRIMZI_VALIDATOR} under Kafka's keys, and the problems that keep it from working. */
export function readStrimziValidator(given: MechanismValues): {
  readonly values: MechanismValues;
  readonly rules: StrimziRules;
  readonly problems: readonly KeyProblem[];
} {
  const options = new StrimziOptions(given, REFUSED_BY_VALIDATOR);
  for (const [option, key] of SYNONYMS) {
    const ofKey = given.ownText?.(key);
    if (ofKey && ofKey !== options.text(option))
      options.report(`oauth.${option} differs from ${key}; remove one of them`);
  }
  const issuer = options.flag('check.issuer', true)
    ? options.required('valid.issuer.uri', 'set it, or oauth.check.issuer="false"')
    : (options.text('valid.issuer.uri') ?? given.text('sasl.oauthbearer.expected.issuer'));
  const audience = options.flag('check.audience', false)
    ? options.required('client.id', 'oauth.check.audience needs it')
    : undefined;
  const [userClaim, fallbackClaim] = [
    options.claim('username.claim'),
    options.claim('fallback.username.claim'),
  ];
  const [userPrefix, fallbackPrefix] = [
    options.text('username.prefix'),
    options.text('fallback.username.prefix'),
  ];
  if (userPrefix ?? fallbackClaim) options.required('username.claim', 'a prefix or a fallback needs it');
  if (fallbackPrefix) options.required('fallback.username.claim', 'its prefix needs it');
  const refreshMs = Math.min(
    options.durationMs('jwks.refresh.seconds', 300),
    Number(given.text('sasl.oauthbearer.jwks.endpoint.refresh.ms')),
  );
  const rules = {
    audience,
    needsBearerType: options.flag(
      'check.access.token.type',
      !options.flag('validation.skip.type.check', false),
    ),
    userPrefix: userPrefix ?? '',
    fallback:
      fallbackClaim === undefined ? undefined : { claim: fallbackClaim, prefix: fallbackPrefix ?? '' },
    keysExpireMs: options.durationMs('jwks.expiry.seconds', 360),
  };
  if (rules.keysExpireMs <= refreshMs)
    options.report('oauth.jwks.expiry.seconds must be above oauth.jwks.refresh.seconds');
  const values = options.asValues([
    ['sasl.oauthbearer.jwks.endpoint.url', options.url('jwks.endpoint.uri')],
    ['sasl.oauthbearer.jwks.endpoint.refresh.ms', refreshMs],
    ['sasl.oauthbearer.expected.issuer', issuer],
    [
      'sasl.oauthbearer.allow.unverified.issuer',
      given.ownText?.('sasl.oauthbearer.allow.unverified.issuer') ?? true,
    ],
    [
      'sasl.oauthbearer.allow.unverified.audience',
      audience !== undefined || (given.ownText?.('sasl.oauthbearer.allow.unverified.audience') ?? true),
    ],
    ['sasl.oauthbearer.sub.claim.name', userClaim],
    ['sasl.oauthbearer.clock.skew.seconds', given.ownText?.('sasl.oauthbearer.clock.skew.seconds') ?? 0],
  ]);
  return { values, rules, problems: options.problems };
}

/** Returns the values of {@link STRIMZI_LOGIN} under Kafka's keys, and the problems that keep it from working. */
export function readStrimziLogin(given: MechanismValues): {
  readonly values: MechanismValues;
  /** The audience that a token is requested for. */
  readonly audience: string | undefined;
  readonly problems: readonly KeyProblem[];
} {
  const options = new StrimziOptions(given, REFUSED_BY_LOGIN);
  const tokenFile = options.text('access.token.location');
  const assertionFile = options.text('client.assertion.location');
  const url =
    tokenFile === undefined
      ? options.url('token.endpoint.uri')
      : pathToFileURL(given.absolutePath(tokenFile)).href;
  if (tokenFile === undefined) options.required('client.id', 'oauth.token.endpoint.uri needs it');
  if ((tokenFile ?? assertionFile) === undefined)
    options.required('client.secret', 'oauth.token.endpoint.uri needs it');
  const values = options.asValues([
    ['sasl.oauthbearer.token.endpoint.url', url],
    ['sasl.oauthbearer.client.credentials.client.id', options.text('client.id')],
    ['sasl.oauthbearer.client.credentials.client.secret', options.text('client.secret')],
    ['sasl.oauthbearer.assertion.file', assertionFile],
    ['sasl.oauthbearer.assertion.claim.iss', undefined],
    ['sasl.oauthbearer.jwt.retriever.class', undefined],
    ['sasl.oauthbearer.scope', options.text('scope')],
    ['sasl.oauthbearer.header.urlencode', true],
    ['sasl.login.connect.timeout.ms', options.durationMs('connect.timeout.seconds', 10)],
    ['sasl.login.read.timeout.ms', options.durationMs('read.timeout.seconds', 10)],
  ]);
  return { values, audience: options.text('audience'), problems: options.problems };
}

/** The options of one handler, by their names without `oauth.`. Problems quote no value, which may be a secret. */
class StrimziOptions {
  readonly problems: KeyProblem[] = [];
  private readonly given: MechanismValues;
  private readonly properties: ReadonlyMap<string, string>;

  constructor(given: MechanismValues, refusals: readonly Refusal[]) {
    this.given = given;
    this.properties = javaPropertiesOf(name => given.variable?.(name));
    // Otherwise a user who may alter configs could make the node call any address.
    if (given.isEntryDynamic)
      this.report("the entry must stand in the node's file, and cannot be set while it runs");
    for (const name of [...given.options.keys(), ...this.properties.keys()]) {
      const isUnknown = name.startsWith('oauth.') && !KNOWN.has(name.slice('oauth.'.length));
      if (isUnknown && !name.startsWith(EXTENSION)) {
        this.report(`${name} is not known, and might change who gets in; correct or remove it`);
      }
    }
    for (const [option, advice, only] of refusals) {
      const value = typeof only === 'boolean' ? this.flag(option, only) : (this.text(option) ?? only);
      if (value !== only) this.report(`oauth.${option} is not supported; ${advice}`);
    }
  }

  report(problem: string): void {
    this.problems.push({ key: 'sasl.jaas.config', problem: `is refused for Strimzi's handler: ${problem}` });
  }

  text(option: string): string | undefined {
    const key = SYNONYMS.get(option);
    return this.raw(option) || (key && this.given.ownText?.(key));
  }

  required(option: string, advice: string): string | undefined {
    const text = this.text(option);
    if (text === undefined) this.report(`oauth.${option} is missing; ${advice}`);
    return text;
  }

  url(option: string): string | undefined {
    const url = this.required(option, 'set it to the address at the identity provider');
    const isWrong = url !== undefined && !(URL.canParse(url) && /^(https?:|file:\/\/\/)/.test(url));
    if (isWrong) this.report(`oauth.${option} must be a URL that begins with https:, http: or file:///`);
    return url;
  }

  claim(option: string): string | undefined {
    const claim = this.text(option)?.trim() || undefined;
    if (claim?.startsWith('['))
      this.report(`oauth.${option} is a JSONPath, which is not supported; ${MODULE_FOR.tokens}`);
    return claim;
  }

  flag(option: string, standard: boolean): boolean {
    const text = this.text(option);
    if (text === undefined) return standard;
    if (/^(true|yes|y|1)$/i.test(text)) return true;
    if (!IS_FALSE.test(text)) this.report(`oauth.${option} must be true or false`);
    return false;
  }

  durationMs(option: string, standardSeconds: number): number {
    const text = this.text(option) ?? String(standardSeconds);
    if (/^[1-9]\d{0,8}$/.test(text)) return Number(text) * 1000;
    this.report(`oauth.${option} must be a number of seconds above 0`);
    return standardSeconds * 1000;
  }

  /** Returns the options under Kafka's names. The keys that `entries` do not name keep their values. */
  asValues(
    entries: readonly (readonly [TextKeyName, string | number | boolean | null | undefined])[],
  ): MechanismValues {
    const { given } = this;
    const texts = new Map(entries);
    const options = new Map([...given.options].filter(([name]) => name.startsWith('ssl.')));
    for (const option of TLS_OPTIONS) {
      const value = this.raw(option);
      if (value !== undefined) options.set(option, value);
    }
    if (options.get('ssl.truststore.certificates')) options.set('ssl.truststore.type', 'PEM');
    for (const [name, value] of given.options) {
      if (name.startsWith(EXTENSION)) options.set(`extension_${name.slice(EXTENSION.length)}`, value);
    }
    return {
      text: key =>
        texts.has(key) || key.endsWith('.handler.class')
          ? (texts.get(key)?.toString() ?? null)
          : given.text(key),
      proxies: given.proxies,
      options,
      absolutePath: path => given.absolutePath(path),
    };
  }

  /** As in Strimzi, a system property overrides a variable, which overrides the JAAS entry. */
  private raw(option: string): string | undefined {
    const { variable, options } = this.given;
    const name = `oauth.${option}`;
    const ofEnvironment = variable?.(name.toUpperCase().replaceAll('.', '_')) ?? variable?.(name);
    return this.properties.get(name) ?? ofEnvironment ?? options.get(name);
  }
}
