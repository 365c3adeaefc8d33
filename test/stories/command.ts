/** The command behind `npm run simulate`: `dynamesh simulate`, with the stories added. */
import { simulateCommand } from '../../src/cli/commands/simulate.ts'
import { runSimulator } from '../../src/cli/dev/seeds/runner.ts'
import type { Simulator } from '../../src/cli/dev/seeds/simulator.ts'
import type { Command, Flags } from '../../src/cli/shell/invocation/command.ts'
import {
  deviceFaultKinds,
  lieKinds,
  mailboxFaultKinds,
  storyFaultKinds,
  tabFaultKinds,
  visitFaultKinds
} from './fault-kinds.ts'
import { storyCommand } from './story-options.ts'

const storySwitches: Flags = {
  devices: {
    kind: 'switch',
    help: `Run an app on users' devices, and check what their screens show. These runs have further faults: ${deviceFaultKinds.join(', ')}.`
  },
  tabs: {
    kind: 'switch',
    help: `Like --devices, with several tabs on each device. Further faults: ${tabFaultKinds.join(', ')}.`
  },
  visits: {
    kind: 'switch',
    help: `Run that app among browsers alone, which all store everything and are open for short visits. Further faults: ${visitFaultKinds.join(', ')}.`
  },
  mailboxes: {
    kind: 'switch',
    help: `Like --visits, with mailboxes at one or two relays. Further faults: ${mailboxFaultKinds.join(', ')}.`
  },
  links: {
    kind: 'switch',
    help: 'A group with a viewer, whose link is replaced while members have offline edits. It draws its own faults.'
  },
  people: {
    kind: 'switch',
    help: 'A group whose owner removes people, hands it over and changes its relays, with crashes, restored relays and modified pages.'
  },
  roles: {
    kind: 'switch',
    help: 'Like --people, with several owners who act at once, viewers, invitations, unsent edits, and lockouts of a thief.'
  }
}

export const storySimulator: Simulator = {
  workerFile: new URL('worker.ts', import.meta.url),
  switches: Object.keys(storySwitches),
  faultKinds: storyFaultKinds,
  faultSets: new Map([['lies', lieKinds]]),
  command: storyCommand
}

export const simulateStoriesCommand: Command = {
  ...simulateCommand,
  description: [
    ...simulateCommand.description,
    `A switch chooses one of those stories, which test/stories/README.md explains. With --faults burst, the servers are overloaded. A member lies with --faults lies, or with some of: ${lieKinds.join(', ')}.`
  ],
  flags: { ...storySwitches, ...simulateCommand.flags },
  examples: [
    [`${storyCommand} --seeds 1..3000`, 'many rings, on all cores'],
    [
      `${storyCommand} --devices --seeds 1..500`,
      'apps on devices that reload, go offline and lose their logins'
    ],
    [`${storyCommand} --roles --seed 7 --trace`, 'one group with several owners, line by line']
  ],
  run: (invocation, terminal) => runSimulator(storySimulator, invocation, terminal)
}
