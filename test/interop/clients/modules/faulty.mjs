/* A module of all three kinds. It fails in the way that the name of a user or a topic asks for, such as `map-loops`. */

function answer(name, method, value) {
  if (name === `${method}-throws`) throw new Error('the directory is on fire');
  if (name === `${method}-hangs`) return new Promise(() => {});
  while (name === `${method}-loops`);
  return name === `${method}-lies` ? 'yes' : value;
}

export default {
  check({ user, password }) {
    if (user === 'node') throw new Error('the password of a node has reached the module');
    return answer(user, 'check', password === 'secret');
  },
  map({ user, mechanism, certificate }) {
    if (user === 'node') throw new Error('the login of a node has reached the module');
    if (mechanism !== 'SSL') return answer(user, 'map', {});
    const [, name, unit] = /^CN=(.*),OU=(.*)$/.exec(user);
    // The client's first request arrives before this answer.
    const identity = { principal: `User:${name}`, groups: certificate.length > 0 ? [unit] : [] };
    return new Promise(resolve => setTimeout(resolve, 200, answer(name, 'map', identity)));
  },
  authorize({ principal, groups, resourceName }) {
    const isOpen = resourceName !== 'of-carol' || (principal === 'User:carol' && groups.includes('sales'));
    return answer(resourceName, 'authorize', isOpen);
  },
};
