/** One process of the demo, on a busy machine, and when the demo around it fails. */
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import process from 'node:process'
import { expect, onTestFinished, test, vi } from 'vitest'
import { EdgeProcess, type EdgeEnvironment } from '../../../src/cli/dev/demo/edge-process.ts'
import { createSecret } from '../../../src/platforms/secret.ts'
import { choosePorts, type EdgePlan } from '../../../src/cli/dev/demo/layout.ts'
import { newFolder } from '../../setup/folders.ts'

async function edgeProcess(environment: Partial<EdgeEnvironment>): Promise<EdgeProcess> {
  const folder = newFolder('edge')
  const plan: EdgePlan = {
    name: 'edge-1',
    data: join(folder, 'edge-1'),
    port: 0,
    webSocketPort: 0,
    peerId: undefined
  }
  await choosePorts(plan)
  const edge = new EdgeProcess(plan, {
    cluster: 'edge-process',
    secret: createSecret(),
    joinOf: () => [],
    note: () => undefined,
    ready: () => Promise.resolve(),
    ...environment
  })
  onTestFinished(async () => {
    await edge.stop()
    await rm(folder, { recursive: true, force: true })
  })
  return edge
}

function signal({ pid }: EdgeProcess, name: NodeJS.Signals): void {
  process.kill(pid ?? assert.fail('the peer has no process'), name)
}

test('a peer that gets no processor for ten minutes is waited for, and the user is told', async () => {
  const notes: string[] = []
  const edge = await edgeProcess({ note: text => notes.push(text) })
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] })
  onTestFinished(() => void vi.useRealTimers())
  const started = edge.start()
  signal(edge, 'SIGSTOP')
  vi.advanceTimersByTime(600_000)
  signal(edge, 'SIGCONT')
  await started
  expect(notes).toContainEqual(
    expect.stringContaining(`edge-1 is still starting, as process ${edge.pid}`)
  )
  expect(edge.addresses).not.toEqual([])
  const reminders = notes.length
  vi.advanceTimersByTime(600_000)
  expect(notes).toHaveLength(reminders)
})

test('a peer that is killed while it starts is no internal error', async () => {
  const edge = await edgeProcess({})
  const started = edge.start()
  signal(edge, 'SIGKILL')
  await expect(started).rejects.toMatchObject({
    code: 'ERR_CLOSED',
    message: expect.stringContaining('edge-1 was ended by SIGKILL')
  })
})

test('a restarted peer keeps running when the demo cannot save its layout', async () => {
  const notes = new EventEmitter<{ note: [string] }>()
  let starts = 0
  const edge = await edgeProcess({
    // A busy machine adds reminders.
    note: text => text.includes('still starting') || notes.emit('note', text),
    ready: () =>
      ++starts === 1 ? Promise.resolve() : Promise.reject(new Error('no space left on the device'))
  })
  await edge.start()
  const died = once(notes, 'note')
  signal(edge, 'SIGKILL')
  expect(await died).toEqual([expect.stringContaining('edge-1 died (SIGKILL)')])
  expect(await once(notes, 'note')).toEqual([
    `edge-1 runs again, as process ${edge.pid}, but that could not be saved: no space left on the device`
  ])
  expect(edge.pid).toBeTypeOf('number')
})
