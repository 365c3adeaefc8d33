/**
 * `npm run long -- hooks [--only webhook,plain,noted] [--entries COUNT]`. A webhook is down for a
 * minute, and the app is killed meanwhile. Then entries are imported into a collection without a
 * history and a hook, and into one with both.
 */
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs, promisify } from 'node:util'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { historyOf } from '../../../src/entry/teams.ts'
import { newFolder } from '../../setup/folders.ts'
import { hookedApp } from '../../setup/hooked-app/app.ts'
import { projectFolder } from '../../setup/project.ts'

type Call = Record<'id' | 'user' | 'title' | 'changeId', string>

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: 'webhook,plain,noted' },
    entries: { type: 'string', default: '100000' }
  }
})
const secondsSince = (startMs: number): string => ((performance.now() - startMs) / 1000).toFixed(0)

async function webhookDown(folder: string): Promise<void> {
  const [[port], calls] = [await freePorts('127.0.0.1', 1), [] as Call[]]
  const app = await hookedApp(join(folder, 'data'), `http://127.0.0.1:${port}`)
  const { user, peer, noted } = await app.device('firm')
  const edits = Array.from({ length: 120 }, (_, at) => ({
    id: `${at % 10}`,
    title: `${at}: edit ${at}`
  }))
  const downMs = performance.now()
  for (const [at, { id, title }] of edits.entries()) {
    await noted.put(id, { title, done: false, likes: 0 })
    await peer.sent()
    if (at === 60) await app.kill().then(app.start)
    await pause(500)
  }
  const { stuck } = await app.status()
  console.log(
    `down for ${secondsSince(downMs)} s, with a kill -9: ${edits.length} edits, ${stuck} entries stuck`
  )
  const receiver = createServer((request, response) => {
    void json(request).then(call => response.end(`${calls.push(call as Call)}`))
  })
  await once(receiver.listen(port, '127.0.0.1'), 'listening')
  const upMs = performance.now()
  for (let left = 1; left > 0; await pause(200)) {
    assert(performance.now() - upMs < 300_000, 'the queue gets empty')
    left = await app.status().then(now => now.waiting + now.stuck)
  }
  for (const { id } of edits.slice(0, 10)) {
    const titlesIn = (all: typeof edits) =>
      all.filter(each => each.id === id).map(each => each.title)
    assert.deepEqual(titlesIn(calls), titlesIn(edits))
    const lines = (await historyOf(noted, id).lines()).toReversed()
    assert.deepEqual(
      lines.map(({ after }) => after?.title),
      titlesIn(edits)
    )
  }
  assert(calls.every(call => call.user === user))
  console.log(`${secondsSince(upMs)} s after it is back: ${calls.length} calls and lines, in order`)
  receiver.close()
  await Promise.all([peer.stop(), app.kill()])
}

async function importInto(collection: string, folder: string): Promise<void> {
  const [count, app] = [Number(values.entries), await hookedApp(join(folder, 'data'))]
  const rows = Array.from({ length: count }, (_, id) => ({
    id,
    title: `Task number ${id}`,
    likes: id % 7
  }))
  await writeFile(join(folder, 'rows'), JSON.stringify(rows))
  const [before, startMs] = [await app.status('firm.0'), performance.now()]
  const [program, model] = ['src/cli/main.ts', 'test/setup/hooked-app/model.ts'].map(path =>
    join(projectFolder, path)
  ) as [string, string]
  const words = [
    'import',
    'rows',
    '--list',
    `${collection}:firm`,
    '--model',
    model,
    '--data',
    'data'
  ]
  await promisify(execFile)(process.execPath, [program, ...words], { cwd: folder })
  const [imported, wanted] = [secondsSince(startMs), collection === 'noted' ? count : 0]
  let now = await app.status()
  for (; now.waiting > 0 || now.calls < wanted; now = await app.status()) await pause(1000)
  console.log(
    `${count} entries into ${collection}: imported in ${imported} s, ${now.calls} calls after ${secondsSince(startMs)} s; ` +
      `the app took ${((now.cpuMs - before.cpuMs) / 1000).toFixed(0)} s of CPU time and ${now.peakMb.toFixed(0)} MB`
  )
  assert.equal(now.calls, wanted)
  const { peer, noted } = await app.device('firm')
  for (let id = 0; id < wanted; id += 997)
    assert.deepEqual(
      (await historyOf(noted, `${id}`).lines()).map(({ via }) => via),
      ['import']
    )
  await Promise.all([peer.stop(), app.kill()])
}

for (const part of values.only.split(',')) {
  const folder = newFolder('hooks')
  try {
    await (part === 'webhook' ? webhookDown(folder) : importInto(part, folder))
  } finally {
    await rm(folder, { recursive: true, force: true })
  }
}
