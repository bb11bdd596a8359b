import type { KafkaConfig } from '../../../common/config/kafka-config.ts';
import { principalsIn } from '../../../common/config/keys/validators.ts';
import { listenerKey } from '../../../common/config/keys/broker-keys.ts';
import { saslCredentialsOf } from '../../../common/config/login/sasl-config.ts';
import type { Runtime } from '../../../common/runtime/runtime.ts';
import { otherHostAdvice } from '../../../common/security/tls/handshake-check.ts';
import { type ListenerTls, tlsValuesOf } from '../../../common/security/tls/listener-tls.ts';
import { isBetweenNodes, tlsInputOf, tlsListenersOf } from '../../../common/security/tls/node-listeners.ts';
import { PrincipalMapping } from '../../../common/security/tls/principal-mapping.ts';
import { checkTls } from '../check/check-tls.ts';
import { tryAtPeer } from '../check/peer-trust.ts';
import type { FolderFindings } from './folder-findings.ts';
import { type FolderNode, UNKNOWN_VALUE } from './folder-node.ts';
import type { SecuredDirectory } from './secured-directory.ts';
import { ADMIN_FILE } from './secured-files.ts';

const ANONYMOUS = 'ANONYMOUS';

/** The stores with which one node serves a listener, or connects to it. */
interface End {
  readonly node: FolderNode;
  readonly name: string;
  readonly tls: ListenerTls;
  readonly serves: boolean;
}

/** Checks that each node can use its stores, and that the nodes accept each other's certificates and logins. */
export async function checkCredentials(secured: SecuredDirectory, findings: FolderFindings): Promise<void> {
  const { runtime } = secured.files.context;
  const ends: End[] = [];
  for (const node of secured.nodes) ends.push(...(await openStores(runtime, node, findings)));
  const between = ends.filter(({ node, name }) => isBetweenNodes(node.config, name));
  for (const all of Map.groupBy(between, ({ name }) => name).values()) {
    // Most nodes judge alike, so one handshake stands for all of them.
    const judges = Map.groupBy(all, ({ serves, tls: { settings } }) =>
      [serves, settings.clientAuthentication, settings.trustedCertificates].join(),
    );
    for (const end of all) {
      for (const alike of judges.values()) await checkTrust(runtime, end, alike, findings);
      checkPrincipal(end, all, findings);
    }
  }
  for (const node of secured.nodes) checkAnonymous(node, findings);
  checkLogins(secured, findings);
  checkAdministrator(secured, findings);
}

function checkAdministrator({ files, nodes }: SecuredDirectory, findings: FolderFindings): void {
  const user = files.has(ADMIN_FILE) && /^[^#\n]*username="([^"]+)"/m.exec(files.text(ADMIN_FILE))?.[1];
  for (const node of nodes.filter(({ config }) => user && lacksSuperUser(config, user)))
    findings.warn(node, `super.users lacks User:${user}, so ${ADMIN_FILE} may do only what ACLs allow`);
}

/** Leaves out the listeners with a store or a password that only the machine has. */
async function openStores(runtime: Runtime, node: FolderNode, findings: FolderFindings): Promise<End[]> {
  const { config } = node;
  const known = tlsListenersOf(config).filter(
    name => ![...tlsValuesOf(config, name).values()].join().includes(UNKNOWN_VALUE),
  );
  const { problems, warnings, stores } = await checkTls(
    runtime,
    config,
    path => node.readCarried(path),
    known,
  );
  for (const message of problems) findings.refuse(node, message);
  for (const message of warnings) findings.warn(node, message);
  return Array.from(stores, ([name, tls]) => {
    const { isServer, host } = tlsInputOf(config, name, 0);
    if (tls.certificate?.isForHost === false) {
      findings.add(
        tls.settings.checksServerName,
        node,
        `the listener ${name} advertises ${host}, and its certificate in ${tls.certificate.origin} is not for that ` +
          `host, so clients would refuse it. ${otherHostAdvice(tls)}`,
      );
    }
    return { node, name, tls, serves: isServer };
  });
}

async function checkTrust(
  { network }: Runtime,
  end: End,
  alike: readonly End[],
  findings: FolderFindings,
): Promise<void> {
  const judge = alike.find(each => each !== end);
  if (judge === undefined) return;
  const { node, name, tls } = end;
  if (tls.certificate === undefined) {
    if (judge.serves && judge.tls.settings.clientAuthentication === 'required')
      findings.refuse(
        node,
        `node ${judge.node.id} requires a certificate on ${name}. Set ssl.keystore.location`,
      );
    return;
  }
  const { asServer, asClient } = await tryAtPeer(network, tls.settings, judge.tls.settings);
  const refusal = (end.serves ? asServer : undefined) ?? (judge.serves ? asClient : undefined);
  if (refusal === undefined) return;
  findings.refuse(
    node,
    `on the listener ${name}, node ${judge.node.id} would refuse the certificate in ${tls.certificate.origin}: ${refusal.fault}. ${refusal.advice}`,
  );
}

/** ACLs may allow a broker what it needs. Controllers must elect a leader before they can read any ACL. */
function checkPrincipal({ node, name, tls }: End, all: readonly End[], findings: FolderFindings): void {
  if (node.config.protocolOf(name) !== 'SSL' || tls.certificate === undefined) return;
  const judges = all.filter(each => each.serves && each.tls.settings.clientAuthentication !== 'none');
  for (const judge of judges) {
    const rules = tlsValuesOf(judge.node.config, name).get('ssl.principal.mapping.rules') ?? 'DEFAULT';
    const user = new PrincipalMapping(rules).nameOf(tls.certificate.subject);
    if (user === undefined) {
      findings.refuse(
        judge.node,
        `no rule of ssl.principal.mapping.rules matches ${tls.certificate.subject}, the name of a node on ${name}`,
      );
    } else if (lacksSuperUser(judge.node.config, user)) {
      const isVoter = node.config.controllerListeners.some(({ listenerName }) => listenerName === name);
      findings.add(
        isVoter,
        judge.node,
        `a node connects to ${name} as User:${user}. Add that to super.users`,
      );
    }
  }
}

/** Nodes need their rights under a name of their own, because everybody can be User:ANONYMOUS. */
function checkAnonymous(node: FolderNode, findings: FolderFindings): void {
  const { config } = node;
  const isSuperUser = principalsIn(config.string('super.users')).includes(`User:${ANONYMOUS}`);
  for (const { listenerName: name, securityProtocol } of config.listeners) {
    const isTls = securityProtocol === 'SSL';
    const asks = isTls ? (tlsValuesOf(config, name).get('ssl.client.auth') ?? 'none') : 'none';
    if (securityProtocol.startsWith('SASL') || asks === 'required') continue;
    const remedy = `${isTls ? 'Set' : 'Give it the protocol SSL, and set'} ${listenerKey(name, 'ssl.client.auth')}=required`;
    if (isSuperUser) {
      findings.warn(
        node,
        `everybody who reaches the listener ${name} is a super user. ${remedy}, and take User:${ANONYMOUS} out of super.users`,
      );
    } else if (asks === 'none' && isBetweenNodes(config, name) && lacksSuperUser(config, ANONYMOUS)) {
      findings.add(
        config.controllerListenerNames.includes(name),
        node,
        `the listener ${name} cannot tell nodes from strangers, so nodes have no rights there. ${remedy}`,
      );
    }
  }
}

function checkLogins({ brokers }: SecuredDirectory, findings: FolderFindings): void {
  const first = new Map<string, { id: number; password: string }>();
  for (const node of brokers) {
    const login = saslCredentialsOf(node.config, node.config.interBrokerListenerName);
    if (login === undefined || !login.mechanism.startsWith('SCRAM')) continue;
    const { mechanism, user, password } = login;
    if ([user, password].includes(UNKNOWN_VALUE)) continue;
    const other = first.get(`${mechanism} ${user}`) ?? { id: node.id, password };
    first.set(`${mechanism} ${user}`, other);
    if (other.password !== password)
      findings.refuse(
        node,
        `node ${other.id} has another password for the user ${user}, so one of them cannot log in`,
      );
    for (const judge of brokers.filter(({ config }) => lacksSuperUser(config, user)))
      findings.warn(
        judge,
        `brokers log in as User:${user}, which needs rights on the cluster and on its internal topics. Add it to super.users`,
      );
  }
}

function lacksSuperUser(config: KafkaConfig, user: string): boolean {
  const hasModule = [...config.names()].some(
    key => key.endsWith('principal.module') && config.unchecked.isSet(key),
  );
  if (!config.text('authorizer.class.name') || hasModule) return false;
  return !principalsIn(config.string('super.users')).includes(`User:${user}`);
}
