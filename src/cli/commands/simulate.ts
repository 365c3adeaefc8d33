/**
 * `dynamesh simulate`: runs whole clusters under virtual time. A seed decides which faults happen,
 * and each run checks the store's guarantees, such as that no acknowledged write is lost.
 */
import process from 'node:process'
import { faultKinds, placementKinds } from '../../simulation/faults/fault-kinds.ts'
import { seedFlags } from '../dev/seeds/flags.ts'
import { runSimulator } from '../dev/seeds/runner.ts'
import type { Simulator } from '../dev/seeds/simulator.ts'
import type { Command } from '../shell/invocation/command.ts'
import { invocationText } from '../shell/invocation/invocation-text.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'

export const simulateCommand: Command = {
  name: 'simulate',
  summary: 'Run whole clusters under virtual time and faults.',
  description: [
    'A seed decides everything: the cluster, its clients, and every fault of networks, disks, clocks and peers. It is checked all along that nothing acknowledged is lost and no conflict is invented, and at the end that all replicas are equal. The same seed gives the same run, event by event.',
    'A seed that fails is shrunk to fewer calls, fewer peers and only the faults that it takes. It is printed with its replay command, and the exit code is 70.',
    'The stories of devices, groups, overloads and members that lie are no part of the package. In a clone of its repository, `npm run simulate` plays them too.'
  ],
  arguments: [],
  flags: seedFlags,
  examples: [
    ['dynamesh simulate --seeds 1..3000', 'many clusters, on all cores'],
    ['dynamesh simulate --seed 42 --peers 7 --ops 300 --trace', 'one of them, line by line'],
    ['dynamesh simulate --hours 1 --seeds 10000..', 'as many as an hour allows'],
    [
      'dynamesh simulate --seeds 1..500 --faults crash,partition-halves,disk-loss',
      'some kinds of faults only'
    ]
  ],
  run: (invocation, terminal) => runSimulator(ringSimulator(terminal), invocation, terminal)
}

function ringSimulator({ environment, folder }: Terminal): Simulator {
  const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
  return {
    workerFile: new URL(`../dev/seeds/worker.${extension}`, import.meta.url),
    switches: [],
    faultKinds: [...faultKinds, ...placementKinds],
    faultSets: new Map(),
    command: `${invocationText(environment, process.argv[1] ?? 'dynamesh', folder)} simulate`
  }
}
