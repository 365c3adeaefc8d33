/**
 * `npm run bench -- app [--tabs 1000] [--seconds 15] [--entries 10000] [--into tasks|takers]`: what
 * the starter carries in one process. Its tabs open, a tenth of them edit once a second, the app is
 * deployed under them, `dynamesh import` adds entries, and the app restores itself on an empty
 * folder. `tasks` has a history, and `takers` has none. Build first. For Linux.
 */
import { execFile, fork } from 'node:child_process'
import { once } from 'node:events'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs, promisify } from 'node:util'
import { poll } from '../setup/poll.ts'
import { projectFolder } from '../setup/project.ts'
import { median } from '../setup/table.ts'
import { smallHeap, Starter, type Login } from './app/starter.ts'
import type { Orders } from './app/tabs-process.ts'
import { teamSize } from './busy/users.ts'

const { values } = parseArgs({
  options: {
    tabs: { type: 'string', default: '1000' },
    seconds: { type: 'string', default: '15' },
    entries: { type: 'string', default: '10000' },
    into: { type: 'string', default: 'tasks' }
  }
})
const tabs = Math.ceil(Number(values.tabs) / 20) * 20
const [seconds, entries] = [Number(values.seconds), Number(values.entries)]
const starter = await Starter.build()
const crowds = Array.from({ length: tabs > 0 ? 2 : 0 }, () =>
  fork(new URL('app/tabs-process.ts', import.meta.url), { execArgv: [], detached: true })
)

try {
  const logins = await starter.startWithUsers(tabs / teamSize)
  if (tabs > 0) await measureTabs(logins)
  if (entries > 0) await measureImport()
  if (entries > 0) await measureRestore()
} finally {
  for (const crowd of crowds) crowd.kill()
  await starter.stop()
  await rm(starter.folder, { recursive: true })
}

async function measureTabs(logins: readonly Login[]): Promise<void> {
  await measure('tabs open', tabs, () =>
    tell('open', crowd => [starter.url, logins.filter((_, at) => at % crowds.length === crowd)])
  )
  for (const name of ['edits to warm up', 'edits'])
    await measure(name, (seconds * tabs) / 10, async () => {
      await tell('edit', () => [seconds])
      await starter.historyIsWritten()
    })
  // A real deploy comes in the middle of the work, and the next process finds a backlog.
  await tell('edit', () => [seconds])
  await starter.stop()
  await tell('editOnce', () => [])
  await starter.start()
  await measureReturn()
}

async function measureReturn(): Promise<void> {
  const startedMs = Date.now()
  const back = await measure('tabs come back', tabs, () => tell('comeBack', () => []))
  for (const [at, who] of ['unsent work has arrived', 'tabs are up to date'].entries()) {
    const after = back.flatMap(groups => groups[at] ?? []).map(atMs => (atMs - startedMs) / 1000)
    console.log(`  ${who}: half after ${median(after)} s, the last after ${Math.max(...after)} s`)
  }
}

async function measureImport(): Promise<void> {
  const list = `${values.into}:${(await starter.signUp(0)).user}`
  const lines = Array.from({ length: entries }, (_, id) => {
    const title = `Task number ${id}`
    return JSON.stringify({ list, id: `${id}`, value: values.into === 'tasks' ? { title } : title })
  })
  await writeFile(join(starter.folder, 'all.jsonl'), lines.join('\n'))
  const words = [
    ...smallHeap,
    join(projectFolder, 'dist/cli/main.js'),
    'import',
    'all.jsonl',
    '--model',
    'model.ts',
    '--data',
    'data'
  ]
  const { stdout } = await measure('entries are imported', entries, () =>
    promisify(execFile)(process.execPath, words, { cwd: starter.folder })
  )
  console.log(`  ${stdout.trim()}`)
}

/** The peak includes the whole copy that a restored app sends to its backup. */
async function measureRestore(): Promise<void> {
  await starter.stop()
  await tell('editOnce', () => [])
  await rm(join(starter.folder, 'data'), { recursive: true })
  const startMs = performance.now()
  // The port is closed until the end, and the tabs' attempts would only take the server's core.
  for (const crowd of crowds) crowd.kill('SIGSTOP')
  await starter.start().finally(() => crowds.forEach(crowd => crowd.kill('SIGCONT')))
  const [tookMs, { cpuMs }] = [performance.now() - startMs, starter.usage()]
  if (tabs > 0) await measureReturn()
  const isBackedUp = (): Promise<boolean> =>
    fetch(`${starter.url}/mesh/health/backup`)
      .then(async response => (await response.text()).includes('"ok"'))
      .catch(() => false)
  await poll('the new copy in the backup', isBackedUp, 600_000)
  console.log(
    `the app restores itself in ${(tookMs / 1000).toFixed(0)} s: ${cpuMs / 1000} CPU s, ${memory()}`
  )
}

function memory(): string {
  const { peakMb, ownMb } = starter.usage()
  return `peak ${ownMb.toFixed(0)} MB, and ${peakMb.toFixed(0)} with mapped files`
}

function tell<Name extends keyof Orders>(
  name: Name,
  inputOf: (crowd: number) => Parameters<Orders[Name]>
): Promise<Awaited<ReturnType<Orders[Name]>>[]> {
  return Promise.all(
    crowds.map(async (crowd, at) => {
      crowd.send([name, ...inputOf(at)])
      const [answer] = (await Promise.race([
        once(crowd, 'message'),
        once(crowd, 'disconnect')
      ])) as [{ result: never }?]
      if (answer === undefined) throw new Error('The tabs have failed.')
      return answer.result
    })
  )
}

/** Meanwhile it asks for the health check and for a page of the app, in turn. */
async function measure<Result>(
  what: string,
  count: number,
  work: () => Promise<Result>
): Promise<Result> {
  const [before, startMs, over] = [starter.usage(), performance.now(), new AbortController()]
  const [result, slowestMs] = await Promise.all([
    work().finally(() => over.abort()),
    slowestAnswerMs(over.signal)
  ])
  const { cpuMs } = starter.usage()
  console.log(
    `${count} ${what} in ${((performance.now() - startMs) / 1000).toFixed(1)} s: ` +
      `${((cpuMs - before.cpuMs) / count).toPrecision(3)} CPU ms each, ${memory()}, ` +
      `slowest route ${slowestMs.toFixed(0)} ms`
  )
  return result
}

/** `Infinity` if a request has failed. */
async function slowestAnswerMs(over: AbortSignal): Promise<number> {
  let slowestMs = 0
  for (let turn = 0; !over.aborted; turn++) {
    const startMs = performance.now()
    const url = starter.url + (turn % 2 === 0 ? '/mesh/health' : '/login')
    const response = await fetch(url, { headers: { connection: 'close' } }).catch(() => undefined)
    await response?.text()
    slowestMs = Math.max(slowestMs, response?.ok === true ? performance.now() - startMs : Infinity)
    await pause(500)
  }
  return slowestMs
}
