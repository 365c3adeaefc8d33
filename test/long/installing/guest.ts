/**
 * A user's program for any runtime. It joins a server by each address on its command line, and a
 * peer of its own by WebRTC, and sends values of every size both ways. It never calls `exit`: the
 * process must end by itself.
 */
import assert from 'node:assert/strict'
import { randomBytes, randomUUID } from 'node:crypto'
import process from 'node:process'
import { createPeer } from 'dynamesh'

/**
 * Around the size from which the native cipher is used, around the largest message of Noise, and
 * the largest value.
 */
const sizes = [0, 1, 1100, 1200, 4097, 65_519, 65_536, 300_000, 1024 * 1024]
const common = { cluster: 'shop', secret: process.env['DYNAMESH_SECRET'] ?? '', timeoutMs: 60_000 }

async function exchange(join: string): Promise<void> {
  const start = (): ReturnType<typeof createPeer> =>
    createPeer({ ...common, storage: 'memory', weight: 0, listen: [], join })
  const [writer, reader] = [await start(), await start()]
  for (const size of sizes) {
    const [key, text] = [randomUUID(), randomBytes(size).toString('hex').slice(0, size)]
    await writer.put(key, null, text)
    assert.ok((await reader.get(key)).texts[0] === text, `${size} bytes by ${join}`)
  }
  await Promise.all([writer.stop(), reader.stop()])
}

const addresses = process.argv.slice(2)
const port = /tcp\/(\d+)\/ws/.exec(addresses.join())?.[1]
for (const join of [...addresses, `http://127.0.0.1:${port}`]) await exchange(join)
const own = await createPeer({
  ...common,
  storage: `guest-${randomUUID()}`,
  listen: ['/ip4/127.0.0.1/udp/0/webrtc-direct']
})
await exchange(own.status().addresses[0] ?? '')
await own.stop()
