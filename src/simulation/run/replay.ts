/**
 * Builds the flags of `dynamesh simulate` that repeat a simulated run. A seed decides a run, so a
 * report of a failure needs only that seed and the options that were given with it.
 */
import type { RunInput } from './run-profile.ts'

/**
 * The flags that give this run. An option that is true becomes the switch of the same name, so
 * `{ devices: true }` gives `--devices`. `trace` is left out, because it does not change the run.
 */
export function replayFlags(input: RunInput<string>): string {
  const { seed, peers, operations, faults, only } = input
  const switches = Object.entries(input).filter(
    ([name, value]) => value === true && name !== 'trace'
  )
  const flags = [`--seed ${seed}`, ...switches.map(([name]) => `--${name}`)]
  if (peers !== undefined) flags.push(`--peers ${peers}`)
  if (operations !== undefined) flags.push(`--ops ${operations}`)
  if (faults !== undefined) flags.push(`--faults ${faults.length === 0 ? 'none' : faults.join()}`)
  if (only !== undefined) flags.push(`--only ${only.length === 0 ? 'none' : only.join()}`)
  return flags.join(' ')
}
