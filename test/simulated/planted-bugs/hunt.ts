/**
 * Simulates seeds on one copy of the sources until one fails, and reports each to the parent. It is
 * a separate process, because each copy has its own modules, and a planted bug may loop for ever or
 * exhaust the memory.
 *
 *   node hunt.ts FOLDER SEED,SEED,… [keys|devices|tabs|visits|mailboxes|links|people|roles|day|rules] [FAULT …]
 *
 * The seeds mean the same runs as in `test/simulated/simulation/run.ts`.
 */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'

/** Sent to the parent after each seed. A seed that passed has no problems. */
export interface HuntMessage {
  readonly seed: number
  readonly problems: readonly string[]
}

/** What is simulated: callers of plain keys, devices, tabs, short visits, a whole day, or rules. */
export type RunKind =
  | 'keys'
  | 'devices'
  | 'tabs'
  | 'visits'
  | 'mailboxes'
  | 'links'
  | 'people'
  | 'roles'
  | 'day'
  | 'rules'

/** Client calls in a run. */
const operations = 300

type Simulate = (options: {
  readonly seed: number
  readonly operations?: number
  readonly devices: boolean
  readonly tabs: boolean
  readonly visits: boolean
  readonly mailboxes: boolean
  readonly links: boolean
  readonly people: boolean
  readonly roles: boolean
  readonly faults?: readonly string[]
}) => Promise<{ readonly problems: readonly string[] }>

type RunSeed = (seed: number, options?: object) => ReturnType<Simulate>

const [folder = '', seeds = '', kind, ...faults] = process.argv.slice(2)
const given = faults.length > 0 ? { faults } : {}
const load = (path: string): Promise<unknown> => import(pathToFileURL(join(folder, path)).href)

for (const seed of seeds.split(',').map(Number)) {
  const problems = await problemsOf(seed)
  // Flush the message now: the next seed may block the event loop for ever.
  await new Promise(resolve => process.send?.({ seed, problems } satisfies HuntMessage, resolve))
  if (problems.length > 0) break
}
process.disconnect?.()

async function problemsOf(seed: number): Promise<readonly string[]> {
  try {
    if (kind === 'day') {
      const { runDay } = (await load('test/simulated/app/day/day.ts')) as { runDay: RunSeed }
      return (await runDay(seed)).problems
    }
    if (kind === 'rules') {
      const { runRules } = (await load('test/simulated/app/rules/rules-run.ts')) as {
        runRules: RunSeed
      }
      return (await runRules(seed, given)).problems
    }
    const { simulateStory } = (await load('test/stories/simulate.ts')) as {
      simulateStory: Simulate
    }
    return (
      await simulateStory({
        seed,
        // A run with roles takes long, so it keeps its default of 200.
        ...(kind === 'roles' ? {} : { operations }),
        devices: kind === 'devices',
        tabs: kind === 'tabs',
        visits: kind === 'visits',
        mailboxes: kind === 'mailboxes',
        links: kind === 'links',
        people: kind === 'people',
        roles: kind === 'roles',
        ...given
      })
    ).problems
  } catch (error) {
    return [`the run broke: ${error instanceof Error ? error.message : String(error)}`]
  }
}
