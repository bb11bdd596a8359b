/* `.ci/run release`: the ways to install the product, its platforms, and long stories on machines with systemd. */
import { BOOTS, checks, INSTALLS } from './checks.mjs';
import { common, PACKAGING, tests } from './concerns.mjs';

/** The pages whose commands the machines run. */
const HOST_PAGES = [
  'INSTALLING',
  'OPERATIONS',
  'PRODUCTION',
  'RECONFIGURING',
  'RESTARTING',
  'RESTORE',
  'SECURITY',
  'UPGRADING',
].map(name => `docs/operators/${name}.md`);

/** @type {readonly import('./steps.mjs').StepDefinition[]} */
export const RELEASE = [
  {
    name: 'addons',
    summary: 'the addon for every platform, which the later steps take from the cache',
    limitMinutes: 20,
    cores: 2,
    concerns: PACKAGING,
    run: run => run('node', ['bin/build/install-codecs.mjs', '--all']),
  },
  {
    name: 'installs',
    summary: 'the executable, Yarn 1, a git URL without scripts, old Nodes, fake timers, Bun and Deno',
    limitMinutes: 20,
    concerns: [...PACKAGING, 'src/cluster/', ...tests('release/compatibility')],
    ...checks({
      paths: ['git-url', 'node-versions', 'release', 'test-runners'].map(
        name => `test/release/compatibility/${name}.check.ts`,
      ),
    }),
  },
  ...[
    ['container', 'compose', 'compose files'],
    ['container-volumes', 'volumes', 'empty, lost and foreign volumes'],
    ['chart', 'chart', "the Helm chart with Kubernetes' control plane"],
    ['testcontainers', 'testcontainers', 'Testcontainers in four languages'],
  ].map(([name, file, subject]) => ({
    name,
    summary: `the image in Podman: ${subject}`,
    needsRoot: `${INSTALLS}, and runs containers`,
    limitMinutes: 20,
    concerns: [...PACKAGING, ...tests('release/container'), 'docs/operators/CONTAINERS.md'],
    ...checks({ paths: [`test/release/container/${file}.check.ts`] }),
  })),
  ...[
    ['production', 'docs/operators/PRODUCTION.md', ['production']],
    ['hosts', 'the installation of a node, and the runbooks', ['install', 'runbooks']],
    [
      'first-year',
      'a year of changes to a cluster, and one machine that grows',
      ['first-year', 'one-machine'],
    ],
    ['linux-packages', 'the .deb, the .rpm and the service', ['packages', 'service']],
  ].map(([name, subject, files]) => ({
    name,
    summary: `${subject}, on machines with systemd`,
    limitMinutes: 20,
    needsRoot: BOOTS,
    concerns: [...PACKAGING, ...tests('release/linux-hosts'), ...HOST_PAGES],
    ...checks({ paths: files.map(file => `test/release/linux-hosts/${file}.check.ts`) }),
  })),
  ...[
    ['windows', "Windows' Node under Wine"],
    ['arm64', 'Node for arm64 under qemu'],
    ['musl', "Node for Alpine's C library"],
  ].map(([name, node]) => ({
    name,
    summary: `the package and its addon on ${node}`,
    needsRoot: INSTALLS,
    limitMinutes: 20,
    concerns: [...PACKAGING, ...common('compression'), ...tests('release/platforms')],
    ...checks({ paths: [`test/release/platforms/${name}.check.ts`] }),
  })),
  // They share `release/`, Podman's storage and the machines' network.
].map(step => ({ ...step, holds: ['a release'] }));
