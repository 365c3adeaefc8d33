/** The options that choose a story, and the command that plays it again. */
import { replayFlags } from '../../src/simulation/run/replay.ts'
import type { SimulationOptions } from '../../src/simulation/run/simulation-api.ts'
import type { StoryFaultKind } from './fault-kinds.ts'

export interface StoryOptions extends SimulationOptions<StoryFaultKind> {
  /**
   * True runs an app on users' devices, with a user's checks, in place of callers of plain keys.
   * @default false
   */
  readonly devices?: boolean
  /**
   * True runs that app in several tabs of each device, which share one peer. It implies `devices`.
   * @default false
   */
  readonly tabs?: boolean
  /**
   * True runs that app with full replication, among friends who open it for short visits. Some of
   * their devices have several tabs, and with `tabs` all do.
   * @default false
   */
  readonly visits?: boolean
  /**
   * Like `visits`, with mailboxes at one or two relays. In half of the runs, no two friends are ever
   * online together.
   * @default false
   */
  readonly mailboxes?: boolean
  /** A group with a viewer, whose link is replaced. It draws its own faults. @default false */
  readonly links?: boolean
  /** A group whose owner removes people, hands it over, and changes its relays. @default false */
  readonly people?: boolean
  /** A group with several owners, viewers, invitations and lockouts. @default false */
  readonly roles?: boolean
}

/** The words that run a story in a clone. Its flags follow them. */
export const storyCommand = 'npm run simulate --'

/** The command line that shows this run again, with its trace. */
export function replayOf(options: StoryOptions): string {
  return `${storyCommand} ${replayFlags(options)} --trace`
}
