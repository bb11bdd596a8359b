import {
  atLeast,
  between,
  distinct,
  oneOf,
  oneOfIgnoringCase,
  principals,
  standardAuthorizer,
} from './validators.ts';
import {
  boolean,
  className,
  double,
  int,
  list,
  long,
  noEffect,
  password,
  refused,
  short,
  string,
} from './key-definition.ts';
import { MODULE_FOR } from './module-hints.ts';
import { JAVA_CLASS, NO_JAVA } from './statuses.ts';

const NO_CLASS = { status: noEffect(NO_JAVA) };
const NO_RENEWAL = { status: noEffect('a node gets new Kerberos tickets by itself when it needs them') };
const TLS_OF_NODE = { status: noEffect('it is for the TLS of Java, and this broker has that of Node') };

/** Authorization, TLS, SASL, delegation tokens. */
export const SECURITY_KEYS = [
  string(
    'authorizer.class.name',
    '',
    'LOW',
    'The class that checks ACLs. If it is empty, every client may do everything. See docs/operators/AUTHORIZATION.md.',
    { check: standardAuthorizer },
  ),
  string(
    'super.users',
    '',
    'LOW',
    'The principals that may do everything regardless of ACLs, such as User:admin;User:broker. The nodes of ' +
      'the cluster must be among them.',
    { check: principals },
  ),
  boolean(
    'allow.everyone.if.no.acl.found',
    false,
    'LOW',
    'Whether everybody may do everything to a resource that has no ACL.',
  ),
  className(
    'principal.builder.class',
    'class org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder',
    'MEDIUM',
    "The class that derives the principal of a connection. Strimzi's OAuthKafkaPrincipalBuilder counts as the default.",
    { status: refused(`${NO_JAVA}; ${MODULE_FOR.principals}`) },
  ),
  string(
    'password.module',
    null,
    'LOW',
    'A JavaScript or TypeScript module that checks the passwords of PLAIN, for all listeners or with the prefix of ' +
      'one. See docs/operators/MODULES.md.',
  ),
  string(
    'principal.module',
    null,
    'LOW',
    'A JavaScript or TypeScript module that maps each login to its principal and groups, for all listeners or ' +
      'with the prefix of one. See docs/operators/MODULES.md.',
  ),
  string(
    'authorizer.module',
    null,
    'LOW',
    'A JavaScript or TypeScript module that decides each request after the ACLs. Every node needs it, controllers ' +
      'included. See docs/operators/MODULES.md.',
  ),
  string('security.providers', null, 'LOW', 'The classes that provide security algorithms.', JAVA_CLASS),
  long(
    'connections.max.reauth.ms',
    0,
    'MEDIUM',
    'The time in ms after which a SASL client must authenticate again, or its connection is closed. 0 means never.',
    {
      ownDefault: {
        kafka: 'the connections of a deleted user stay open',
        here: 'they are closed, whatever this key says',
        reason: 'A leaked login must not read on until a restart.',
      },
    },
  ),

  password(
    'delegation.token.secret.key',
    null,
    'MEDIUM',
    'The secret from which the passwords of delegation tokens are derived; without it there are no tokens. ' +
      'It must be the same on every node. Anyone who knows it can log in with any token.',
  ),
  long(
    'delegation.token.max.lifetime.ms',
    604800000,
    'MEDIUM',
    'The time in ms after which a token can no longer be renewed.',
    { check: atLeast(1) },
  ),
  long(
    'delegation.token.expiry.time.ms',
    86400000,
    'MEDIUM',
    'The time in ms that a token is valid before it must be renewed.',
    { check: atLeast(1) },
  ),
  long(
    'delegation.token.expiry.check.interval.ms',
    3600000,
    'LOW',
    'The time in ms between two removals of expired tokens.',
    { check: atLeast(1) },
  ),

  string('ssl.protocol', 'TLSv1.3', 'MEDIUM', 'The preferred version of TLS.', {
    status: noEffect('ssl.enabled.protocols alone says which versions are spoken, as in Apache Kafka'),
  }),
  list(
    'ssl.enabled.protocols',
    'TLSv1.2,TLSv1.3',
    'MEDIUM',
    'The allowed versions of TLS. Only TLSv1.2 and TLSv1.3 are supported, and older ones are ignored.',
    { check: distinct() },
  ),
  list(
    'ssl.cipher.suites',
    '',
    'MEDIUM',
    'The allowed cipher suites, by their Java names; an empty list allows all safe ones. A version of TLS ' +
      'without a suite in the list is switched off. An unknown name causes a warning.',
    { check: distinct() },
  ),
  string('ssl.provider', null, 'MEDIUM', 'The security provider for TLS.', TLS_OF_NODE),
  string(
    'ssl.client.auth',
    'none',
    'MEDIUM',
    'Whether clients must show a certificate: required, requested or none. With requested, a client without ' +
      'one is User:ANONYMOUS.',
    { check: oneOf('required', 'requested', 'none') },
  ),
  string(
    'ssl.keystore.type',
    'JKS',
    'MEDIUM',
    "The format of the key store: JKS, JCEKS, PKCS12 or PEM. The node detects the format from the file's content.",
  ),
  string(
    'ssl.keystore.location',
    null,
    'MEDIUM',
    'The file with the private key and the certificate of this node: PEM, PKCS12, JKS or JCEKS. It is read again when it changes.',
  ),
  password('ssl.keystore.password', null, 'MEDIUM', 'The password of the key store.'),
  password(
    'ssl.keystore.key',
    null,
    'MEDIUM',
    'The private key itself, as PEM, in place of ssl.keystore.location.',
  ),
  password(
    'ssl.keystore.certificate.chain',
    null,
    'MEDIUM',
    'The certificate of ssl.keystore.key, followed by its issuers, as PEM.',
  ),
  password(
    'ssl.key.password',
    null,
    'MEDIUM',
    'The password of the private key, if it is not that of the key store.',
  ),
  string(
    'ssl.truststore.type',
    'JKS',
    'MEDIUM',
    "The format of the trust store: JKS, JCEKS, PKCS12 or PEM. The node detects the format from the file's content.",
  ),
  string(
    'ssl.truststore.location',
    null,
    'MEDIUM',
    'The file with the trusted certificates and authorities: PEM, PKCS12, JKS or JCEKS. It is read again ' +
      'when it changes. Without it, no client certificate is trusted, and servers need a certificate of a public ' +
      'authority.',
    {
      ownDefault: {
        kafka: 'client certificates of public authorities are trusted',
        here: 'no client certificate is trusted',
        reason: 'Anybody can get a certificate from a public authority.',
      },
    },
  ),
  password('ssl.truststore.password', null, 'MEDIUM', 'The password of the trust store.'),
  password(
    'ssl.truststore.certificates',
    null,
    'MEDIUM',
    'The trusted certificates themselves, as PEM, in place of ssl.truststore.location.',
  ),
  string('ssl.keymanager.algorithm', 'SunX509', 'MEDIUM', 'The algorithm of the key manager.', TLS_OF_NODE),
  string(
    'ssl.trustmanager.algorithm',
    'PKIX',
    'MEDIUM',
    'The algorithm of the trust manager. A custom one is refused if a listener asks for client certificates.',
    TLS_OF_NODE,
  ),
  string(
    'ssl.endpoint.identification.algorithm',
    'https',
    'LOW',
    "With https, a node checks that the certificate of another node names that node's host. An empty value " +
      'switches the check off.',
  ),
  string(
    'ssl.secure.random.implementation',
    null,
    'LOW',
    'The source of random numbers for TLS.',
    TLS_OF_NODE,
  ),
  className(
    'ssl.engine.factory.class',
    null,
    'LOW',
    'The class that makes TLS engines. It is refused if a listener asks for client certificates.',
    {
      status: noEffect(NO_JAVA),
    },
  ),
  string(
    'ssl.principal.mapping.rules',
    'DEFAULT',
    'LOW',
    'The rules that turn the name in a certificate into a user name; the first that matches applies. A rule ' +
      'is RULE:pattern/replacement/, followed by L or U for lower or upper case, or DEFAULT for the whole name.',
  ),
  boolean(
    'ssl.allow.dn.changes',
    false,
    'LOW',
    'Whether a certificate that is set while the node runs may have another distinguished name than the one before.',
  ),
  boolean(
    'ssl.allow.san.changes',
    false,
    'LOW',
    'Whether a certificate that is set while the node runs may lack alternative names of the one before.',
  ),

  list(
    'sasl.enabled.mechanisms',
    'GSSAPI',
    'MEDIUM',
    'The SASL mechanisms of listeners: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI (Kerberos).',
    { check: distinct() },
  ),
  string(
    'sasl.mechanism.inter.broker.protocol',
    'GSSAPI',
    'MEDIUM',
    'The SASL mechanism with which this broker logs in to other brokers.',
  ),
  string(
    'sasl.mechanism.controller.protocol',
    'GSSAPI',
    'HIGH',
    'The SASL mechanism with which this node logs in to controllers.',
  ),
  password(
    'sasl.jaas.config',
    null,
    'MEDIUM',
    'A login as a JAAS entry. Brokers read it only in the form listener.name.<listener>.<mechanism>.sasl.jaas.config.',
    { status: noEffect('it is read with the names of a listener and a mechanism before it') },
  ),
  int(
    'sasl.server.max.receive.size',
    524288,
    'MEDIUM',
    'The maximum size in bytes of a request on a connection that has not authenticated yet.',
  ),
  className(
    'sasl.server.callback.handler.class',
    null,
    'MEDIUM',
    "The name of Apache Kafka's or Strimzi's class that checks tokens. Only OAUTHBEARER uses it; see " +
      'docs/operators/AUTHENTICATION.md.',
  ),
  className(
    'sasl.client.callback.handler.class',
    null,
    'MEDIUM',
    'The class that provides logins.',
    NO_CLASS,
  ),
  className(
    'sasl.login.callback.handler.class',
    null,
    'MEDIUM',
    "The name of Apache Kafka's or Strimzi's class that obtains tokens. Only OAUTHBEARER uses it; see docs/operators/AUTHENTICATION.md.",
  ),
  className('sasl.login.class', null, 'MEDIUM', 'The class that logs in.', NO_CLASS),
  int(
    'sasl.login.connect.timeout.ms',
    null,
    'LOW',
    'The time in ms that connecting to the token provider may take. The default is 10 s.',
  ),
  int(
    'sasl.login.read.timeout.ms',
    null,
    'LOW',
    "The time in ms that the token provider's response may take. The default is 10 s.",
  ),
  long(
    'sasl.login.retry.backoff.ms',
    100,
    'LOW',
    'The time in ms before the token provider is asked again after a failure. It doubles each time.',
  ),
  long(
    'sasl.login.retry.backoff.max.ms',
    10000,
    'LOW',
    'The limit in ms up to which sasl.login.retry.backoff.ms grows.',
  ),
  double(
    'sasl.login.refresh.window.factor',
    '0.8',
    'MEDIUM',
    "The fraction of a token's lifetime after which the node replaces it.",
  ),
  double(
    'sasl.login.refresh.window.jitter',
    '0.05',
    'MEDIUM',
    'The largest random amount that is added to sasl.login.refresh.window.factor.',
  ),
  short(
    'sasl.login.refresh.min.period.seconds',
    60,
    'MEDIUM',
    'The shortest time in seconds between two replacements of a token.',
  ),
  short(
    'sasl.login.refresh.buffer.seconds',
    300,
    'MEDIUM',
    'A token is replaced at least this many seconds before it expires.',
  ),

  string(
    'sasl.kerberos.service.name',
    null,
    'MEDIUM',
    "The first part of the brokers' Kerberos principals, usually kafka. A node asks for tickets for this service.",
  ),
  string('sasl.kerberos.kinit.cmd', '/usr/bin/kinit', 'MEDIUM', 'The path of kinit.', NO_RENEWAL),
  double(
    'sasl.kerberos.ticket.renew.window.factor',
    '0.8',
    'MEDIUM',
    "The fraction of a Kerberos ticket's lifetime after which it is renewed.",
    NO_RENEWAL,
  ),
  double(
    'sasl.kerberos.ticket.renew.jitter',
    '0.05',
    'MEDIUM',
    'The largest random amount that is added to sasl.kerberos.ticket.renew.window.factor.',
    NO_RENEWAL,
  ),
  long(
    'sasl.kerberos.min.time.before.relogin',
    60000,
    'MEDIUM',
    'The shortest time in ms between two Kerberos logins.',
    NO_RENEWAL,
  ),
  list(
    'sasl.kerberos.principal.to.local.rules',
    'DEFAULT',
    'MEDIUM',
    'The rules that turn a Kerberos principal into a user name; see docs/operators/KERBEROS.md.',
    { check: distinct(false) },
  ),

  className(
    'sasl.oauthbearer.jwt.retriever.class',
    'class org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever',
    'MEDIUM',
    "With JwtBearerJwtRetriever, the node obtains tokens with an assertion alone. With Apache Kafka's other " +
      'classes, the other keys decide how it obtains them.',
  ),
  className(
    'sasl.oauthbearer.jwt.validator.class',
    'class org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator',
    'MEDIUM',
    'The class that checks tokens. BrokerJwtValidator and the default do the same here.',
  ),
  string(
    'sasl.oauthbearer.token.endpoint.url',
    null,
    'MEDIUM',
    'The https:, http: or file: URL from which this node gets the tokens for its own logins.',
  ),
  string(
    'sasl.oauthbearer.jwks.endpoint.url',
    null,
    'MEDIUM',
    'The https:, http: or file: URL of the public keys (JWKS) with which tokens are checked.',
  ),
  long(
    'sasl.oauthbearer.jwks.endpoint.refresh.ms',
    3600000,
    'LOW',
    'The time in ms between two downloads of the public keys.',
  ),
  long(
    'sasl.oauthbearer.jwks.endpoint.retry.backoff.ms',
    100,
    'LOW',
    'The time in ms before a failed download of the public keys is repeated. It doubles each time.',
  ),
  long(
    'sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms',
    10000,
    'LOW',
    'The limit in ms up to which sasl.oauthbearer.jwks.endpoint.retry.backoff.ms grows.',
  ),
  int(
    'sasl.oauthbearer.clock.skew.seconds',
    30,
    'LOW',
    "The number of seconds by which the clocks of this node and of a token's issuer may differ.",
  ),
  list(
    'sasl.oauthbearer.expected.audience',
    '',
    'HIGH',
    'A token must name one of these audiences. OAUTHBEARER needs this key.',
    { check: distinct() },
  ),
  string(
    'sasl.oauthbearer.expected.issuer',
    null,
    'HIGH',
    'The issuer that a token must name. OAUTHBEARER needs this key.',
  ),
  boolean(
    'sasl.oauthbearer.allow.unverified.audience',
    false,
    'MEDIUM',
    'Whether tokens for any audience are accepted if sasl.oauthbearer.expected.audience is empty.',
  ),
  boolean(
    'sasl.oauthbearer.allow.unverified.issuer',
    false,
    'MEDIUM',
    'Whether tokens of any issuer are accepted if sasl.oauthbearer.expected.issuer is empty.',
  ),
  string(
    'sasl.oauthbearer.scope',
    null,
    'MEDIUM',
    'The scope that this node asks for when it requests a token.',
  ),
  string('sasl.oauthbearer.scope.claim.name', 'scope', 'LOW', 'The claim of a token that holds the scope.'),
  string('sasl.oauthbearer.sub.claim.name', 'sub', 'LOW', 'The claim of a token that holds the user name.'),
  string(
    'sasl.oauthbearer.client.credentials.client.id',
    null,
    'MEDIUM',
    'The client id with which this node requests tokens.',
  ),
  password(
    'sasl.oauthbearer.client.credentials.client.secret',
    null,
    'MEDIUM',
    'The client secret with which this node requests tokens.',
  ),
  string('sasl.oauthbearer.assertion.algorithm', 'RS256', 'MEDIUM', 'The algorithm that signs assertions.', {
    check: oneOfIgnoringCase('ES256', 'RS256'),
  }),
  string('sasl.oauthbearer.assertion.claim.aud', null, 'MEDIUM', 'The audience of assertions.'),
  string(
    'sasl.oauthbearer.assertion.claim.iss',
    null,
    'MEDIUM',
    'The issuer of assertions. If it is set, this node signs its own assertions, and uses them in place of a client secret.',
  ),
  string('sasl.oauthbearer.assertion.claim.sub', null, 'MEDIUM', 'The subject of assertions.'),
  int(
    'sasl.oauthbearer.assertion.claim.exp.seconds',
    300,
    'LOW',
    'The number of seconds for which an assertion is valid.',
    { check: between(0, 86400) },
  ),
  int(
    'sasl.oauthbearer.assertion.claim.nbf.seconds',
    60,
    'LOW',
    'An assertion is valid from this many seconds before its creation.',
    { check: between(0, 3600) },
  ),
  boolean('sasl.oauthbearer.assertion.claim.jti.include', false, 'MEDIUM', 'Whether assertions have an id.'),
  string(
    'sasl.oauthbearer.assertion.file',
    null,
    'MEDIUM',
    'A file that holds an assertion, which is a signed token that replaces the client secret.',
  ),
  string(
    'sasl.oauthbearer.assertion.template.file',
    null,
    'MEDIUM',
    'A JSON file whose fields header and payload are added to each assertion.',
  ),
  string(
    'sasl.oauthbearer.assertion.private.key.file',
    null,
    'MEDIUM',
    'The file with the private key (PEM) that signs assertions.',
  ),
  password(
    'sasl.oauthbearer.assertion.private.key.passphrase',
    null,
    'MEDIUM',
    'The password of the private key that signs assertions.',
  ),
] as const;
