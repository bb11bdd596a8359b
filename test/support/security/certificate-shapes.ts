import {
  type AuthorityOptions,
  CertificateAuthority,
  type CertificateOptions,
  Extension,
} from './certificate-authority.ts';

/** The key store of a peer, and a trust store that has an older authority of the same name first. All PEM. */
export interface Shape {
  readonly key: string;
  readonly chain: string;
  readonly trusted: string;
}

type Role = 'client' | 'server';

const NAME = 'rotated';
const PAST = { notAfter: new Date(Date.now() - 3_600_000) };
const old = new CertificateAuthority(NAME);
const root = (options: AuthorityOptions = {}) => new CertificateAuthority(NAME, options);
const below = (parent: CertificateAuthority, options: AuthorityOptions = {}, name = 'team') =>
  new CertificateAuthority(name, { parent, ...options });
const within = (domain: string) => ({ extensions: [Extension.authority(), Extension.onlyDomain(domain)] });

/** `issuers` begins with the authority that signs. The peer sends all but the last, which is trusted. */
function shape(
  issuers: readonly CertificateAuthority[],
  options: Partial<CertificateOptions> = {},
  trusted = issuers.slice(-1),
): Shape {
  const own = issuers[0]!.issue({ subject: [['CN', 'peer']], hosts: ['peer.example'], ...options });
  const pem = (all: readonly CertificateAuthority[]): string => all.map(each => each.certificate).join('');
  return {
    key: own.privateKey,
    chain: own.certificate + pem(issuers.slice(0, -1)),
    trusted: pem([old, ...trusted]),
  };
}

function withTeam(ofTeam: AuthorityOptions, options: Partial<CertificateOptions> = {}, top = root()): Shape {
  return shape([below(top, ofTeam), top], options);
}

/** Certificates of a rotated authority without key identifiers that Java admits. */
export const ADMITTED: Readonly<Record<string, (role: Role) => Shape>> = {
  'of the old authority': () => shape([old], {}, [root()]),
  'of the new authority': () => shape([root()]),
  'with an RSA key': () => shape([root()], { keyType: 'rsa' }),
  'with an Ed25519 key': () => shape([root()], { keyType: 'ed25519' }),
  'that fills several records': () =>
    shape([root()], {
      hosts: Array.from({ length: 1_200 }, (_, at) => `${at || 'peer'}.example`).concat(
        Array(400).fill('a-long-name.example'),
      ),
    }),
  'for its purpose': role => shape([root()], { extensions: [Extension.onlyFor(role)] }),
  'below an intermediate authority': () => withTeam({}),
  'within name constraints': () => withTeam(within('example')),
  'within a path length': () => withTeam({ extensions: [Extension.authority(0)] }),
  'of a new intermediate authority, where the old one is trusted too': () => {
    const top = new CertificateAuthority('top');
    return shape([below(top), top], {}, [below(top), top]);
  },
};

/** Certificates that Java refuses, each with the cause that a message must name. */
export const REFUSED: Readonly<Record<string, readonly [(role: Role) => Shape, RegExp]>> = {
  'of a third authority of that name': [
    () => shape([root()], {}, [root()]),
    /CN=rotated, which has another key than the trusted authority/,
  ],
  'of a stranger who sends a trusted authority along': [
    () => {
      const trusted = root();
      return shape([root(), trusted, trusted]);
    },
    /CN=rotated, which has another key/,
  ],
  'of a forged intermediate authority beside the true one': [
    () => {
      const top = root();
      return shape([below(root()), below(top), top]);
    },
    /which has another key/,
  ],
  'that has expired': [() => shape([root()], PAST), /the certificate of CN=peer has expired/],
  'that is not valid yet': [
    () => shape([root()], { notBefore: new Date(Date.now() + 3_600_000) }),
    /the certificate of CN=peer is not valid before/,
  ],
  'below an expired intermediate authority': [
    () => withTeam(PAST),
    /the authority CN=team of CN=peer has expired/,
  ],
  'for the other purpose': [
    role => shape([root()], { extensions: [Extension.onlyFor(role === 'client' ? 'server' : 'client')] }),
    /CN=peer is not for (client|server)s/,
  ],
  'outside name constraints': [() => withTeam(within('other.test')), /permitted subtree violation/],
  'beyond a path length': [
    () => {
      const top = root();
      const team = below(top, { extensions: [Extension.authority(0)] });
      return shape([below(team, {}, 'group'), team, top]);
    },
    /path length constraint exceeded/,
  ],
  'that an ordinary certificate has signed': [
    () => withTeam({ extensions: [Extension.noAuthority()] }),
    /CN=team has signed in the chain of CN=peer, and is no authority/,
  ],
};

/** Certificates that Java admits and Odradek refuses, each with the cause that a message must name. */
export const STRICTER: Readonly<Record<string, readonly [(role: Role) => Shape, RegExp]>> = {
  'of an expired authority': [() => shape([root(PAST)]), /the authority CN=rotated of CN=peer has expired/],
  'with the name of its authority': [
    () => shape([root()], { subject: [['CN', NAME]] }),
    /CN=rotated has the same name as its authority/,
  ],
  'with SHA-1': [() => shape([root()], { digest: 'sha1' }), /CN=peer is signed with SHA-1/],
};
