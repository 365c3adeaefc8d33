/**
 * `app.ts` in a leading and a following tab of a real Chromium, 300 ms of round trip away from
 * their server.
 */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Page } from 'playwright'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { createPeer, record, text, type DataTypeCollection } from '../../../src/entry/nodejs.ts'
import { newFolder } from '../folders.ts'
import { openProfile } from '../launch.ts'
import { serveTabPage } from '../tab-page.ts'
import { tcpProxy } from '../links/tcp-proxy.ts'
import type { typing as app } from './app.ts'

declare global {
  var typing: typeof app
}

export const roundTripMs = 300

export interface FarSite {
  /** The list at the server. Its ids are those of `rowId`, and each title is `ab`. */
  readonly notes: DataTypeCollection<{ readonly title: string }>
  readonly tabs: { readonly leader: Page; readonly follower: Page }
  readonly errors: readonly string[]
  /** Holds back what the server sends, until the returned function is called. */
  hold(): () => void
  stop(): Promise<void>
}

export const rowId = (index: number): string => `row-${String(index).padStart(5, '0')}`

/** The tabs show `limit` of the `rows` at first. */
export async function startFarSite(rows: number, limit: number): Promise<FarSite> {
  const ends: (() => unknown)[] = []
  const stop = async (): Promise<void> => {
    for (const end of ends.splice(0).toReversed()) await end()
  }
  try {
    const folder = newFolder('typing')
    ends.push(() => rm(folder, { recursive: true, force: true, maxRetries: 5 }))
    const [port = 0] = await freePorts('127.0.0.1', 1)
    const line = await slowLine(port)
    ends.push(line.close)
    const addresses = {
      listen: [`/ip4/127.0.0.1/tcp/${port}/ws`],
      announce: [`/ip4/127.0.0.1/tcp/${line.port}/ws`]
    }
    const server = await createPeer({
      cluster: 'notes',
      storage: join(folder, 'server'),
      ...addresses
    })
    ends.push(() => server.stop())
    const notes = server.collection('notes', { of: record({ title: text() }) })
    for (let index = 0; index < rows; index++) await notes.put(rowId(index), { title: 'ab' })
    const site = await serveTabPage(new URL('app.ts', import.meta.url))
    ends.push(() => site.close())
    const browser = await openProfile(join(folder, 'browser'))
    ends.push(() => browser.close())
    const options = JSON.stringify({
      cluster: 'notes',
      storage: 'notes',
      join: server.status().addresses
    })
    const errors: string[] = []
    const open = async (): Promise<Page> => {
      const page = await browser.newPage()
      page.on('pageerror', error => errors.push(String(error)))
      await page.goto(`${site.url}?limit=${limit}&options=${encodeURIComponent(options)}`)
      await page.getByLabel(rowId(limit - 1)).waitFor()
      await page.waitForFunction(() => typing.isCurrent())
      return page
    }
    return {
      notes,
      tabs: { leader: await open(), follower: await open() },
      errors,
      hold: line.hold,
      stop
    }
  } catch (error) {
    await stop()
    throw error
  }
}

/** Forwards to a port of this machine, and delays each direction by half the round trip. */
async function slowLine(
  to: number
): Promise<{ port: number; hold: () => () => void; close: () => void }> {
  let released = Promise.resolve()
  const { port, close } = await tcpProxy(to, (near, far) => {
    near.on('data', data => setTimeout(() => far.write(data), roundTripMs / 2))
    far.on('data', data =>
      setTimeout(() => void released.then(() => near.write(data)), roundTripMs / 2)
    )
  })
  const hold = (): (() => void) => {
    const { promise, resolve } = Promise.withResolvers<void>()
    released = promise
    return resolve
  }
  return { port, hold, close }
}
