// Passwords and groups from an LDAP directory. Run `npm install ldapts` in this file's folder, and name the file in
// password.module and principal.module of each broker. docs/operators/MODULES.md explains the variables below.
import { Client, EqualityFilter, InvalidCredentialsError, OrFilter } from 'ldapts';

const url = setting('LDAP_URL');
const peopleBase = setting('LDAP_PEOPLE');
const groupsBase = setting('LDAP_GROUPS');
const readerName = setting('LDAP_READER');
const readerPassword = setting('LDAP_READER_PASSWORD');
/** The attribute with a user's name. Active Directory has it in sAMAccountName. */
const USER_ATTRIBUTE = 'uid';
const TIMEOUT_MS = 3000;

/** @type {import('odradek').PasswordModule & import('odradek').PrincipalModule} */
export default {
  async check({ user, password }) {
    // LDAP takes a bind with an empty password for an anonymous one, which may succeed.
    if (password === '') return false;
    return withDirectory(async client => {
      const [dn, other] = await findUser(client, user);
      if (dn === undefined || other !== undefined) return false;
      try {
        await client.bind(dn, password);
        return true;
      } catch (error) {
        if (error instanceof InvalidCredentialsError) return false;
        // An outage is no wrong password: after an error, the client tries again.
        throw error;
      }
    });
  },

  async map({ user }) {
    return withDirectory(async client => {
      const [dn, other] = await findUser(client, user);
      // The groups of an ambiguous name are unknown, and one of them may have a DENY.
      if (other !== undefined) return null;
      return { groups: dn === undefined ? [] : await findGroups(client, user, dn) };
    });
  },
};

/** Returns the names of a user's groups, and of all groups that contain those. Groups may form a cycle. */
async function findGroups(client, user, userDn) {
  const containing = value =>
    ['member', 'uniqueMember'].map(attribute => new EqualityFilter({ attribute, value }));
  const names = new Map();
  let filters = [...containing(userDn), new EqualityFilter({ attribute: 'memberUid', value: user })];
  while (filters.length > 0) {
    const { searchEntries } = await client.search(groupsBase, {
      filter: new OrFilter({ filters }),
      attributes: ['cn'],
    });
    filters = searchEntries.flatMap(({ dn }) => (names.has(dn) ? [] : containing(dn)));
    for (const { dn, cn } of searchEntries) names.set(dn, cn);
  }
  return [...names.values()].flat();
}

/** Returns the distinguished names of the entries that have exactly this user name. */
async function findUser(client, user) {
  // A filter object sends the name as a value, so * ( ) and \ in it need no escaping. Never put a name into the text
  // of a filter or of a distinguished name.
  const filter = new EqualityFilter({ attribute: USER_ATTRIBUTE, value: user });
  const { searchEntries } = await client.search(peopleBase, { filter, attributes: [USER_ATTRIBUTE] });
  // LDAP ignores case and extra blanks, and ACLs do not: as ALICE, alice would escape a DENY for User:alice.
  const exact = searchEntries.filter(entry => [entry[USER_ATTRIBUTE]].flat().includes(user));
  return exact.map(({ dn }) => dn);
}

/** Gives each login its own connection, because a bind changes the rights of a connection. */
async function withDirectory(use) {
  const client = new Client({ url, connectTimeout: TIMEOUT_MS, timeout: TIMEOUT_MS });
  try {
    await client.bind(readerName, readerPassword);
    return await use(client);
  } finally {
    await client.unbind().catch(() => {});
  }
}

function setting(name) {
  const value = process.env[name];
  if (!value) throw new Error(`the variable ${name} is not set`);
  return value;
}
