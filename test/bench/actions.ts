/**
 * `npm run bench -- actions [--actions 500] [--devices 100] [--rounds 3] [--beside FOLDER]`: the time
 * to an action's answer, and actions a second. `--beside` names a built copy of another release.
 * Its rounds alternate with ours, and the table has the medians.
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { median } from '../setup/table.ts'

const { values } = parseArgs({
  options: {
    actions: { type: 'string', default: '500' },
    devices: { type: 'string', default: '100' },
    rounds: { type: 'string', default: '3' },
    beside: { type: 'string' }
  }
})
const folders = new Map([['this checkout', '']])
if (values.beside !== undefined) folders.set('beside', resolve(values.beside))
const samples: Record<string, Record<string, number[]>> = {}
for (let round = 0; round < Number(values.rounds); round++)
  for (const [name, folder] of round % 2 === 0 ? folders : [...folders].toReversed()) {
    const words = [values.actions, values.devices, folder]
    const child = fork(new URL('actions/round.ts', import.meta.url), words)
    let figures: Record<string, number> = {}
    child.on('message', message => (figures = message as typeof figures))
    if ((await once(child, 'close'))[0] !== 0) throw new Error(`A round of ${name} has failed.`)
    for (const [row, figure] of Object.entries(figures))
      ((samples[row] ??= {})[name] ??= []).push(figure)
  }

const medianOf = (figures: readonly number[]): number => Number(median(figures).toFixed(1))
const mapped = <From, To>(all: Record<string, From>, map: (each: From) => To): Record<string, To> =>
  Object.fromEntries(Object.entries(all).map(([name, each]) => [name, map(each)]))
console.table(mapped(samples, row => mapped(row, medianOf)))
