/**
 * `npm run bench -- bulk`: what an entry costs in bulk work, through each interface under Node.js.
 * `pages --entries N` has a page's figures. Build first.
 *
 *   --only library,app     some of library, app, group, http, cli
 *   --entries 500,5000     the sizes (default: 500,5000,50000)
 *   --shapes small,large   `small` is one list of values of 200 bytes, `large` has 20 kB and a tenth
 *                          of the entries, and `spread` has 200 lists (default: all three)
 *   --profiles FOLDER      writes a CPU profile of each step
 *
 * Each row is a new process with all its peers, which store in folders. A figure is the CPU time of
 * all threads and commands, in microseconds for one entry. It must not grow with the size.
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { parseArgs } from 'node:util'
import { folderUntilExit } from '../setup/folders.ts'
import { endWithThisProcess } from '../setup/processes/own-children.ts'
import { printTable } from '../setup/table.ts'
import type { Job, Result } from './bulk/job.ts'

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: 'library,app,group,http,cli' },
    entries: { type: 'string', default: '500,5000,50000' },
    shapes: { type: 'string', default: 'small,large,spread' },
    profiles: { type: 'string' }
  }
})
const shapeOf = (entries: number) => ({
  small: { entries, bytes: 200, lists: 1 },
  large: { entries: entries / 10, bytes: 20_000, lists: 1 },
  spread: { entries, bytes: 200, lists: 200 }
})

const rows: string[][] = []
for (const way of values.only.split(',') as Job['way'][])
  for (const shape of values.shapes.split(',') as (keyof ReturnType<typeof shapeOf>)[])
    for (const size of values.entries.split(',').map(Number)) {
      const folder = folderUntilExit('bulk')
      const job: Job = { way, ...shapeOf(size)[shape], folder, profiles: values.profiles }
      const child = fork(new URL('bulk/job-process.ts', import.meta.url), [JSON.stringify(job)])
      endWithThisProcess(child)
      const [result] = (await Promise.race([once(child, 'message'), once(child, 'exit')])) as [
        Result | number | null
      ]
      child.kill('SIGKILL')
      if (typeof result !== 'object' || result === null) throw new Error(`${way} has failed`)
      const figures = [result.write, result.read, result.clear, result.peakMegabytes]
      rows.push([way, shape, `${job.entries}`, ...figures.map(each => each?.toFixed(0) ?? '')])
      console.error(rows.at(-1)?.join(' '))
    }
printTable(['interface', 'shape', 'entries', 'write', 'read', 'clear', 'peak MB'], rows)
