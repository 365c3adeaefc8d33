/** A peer among the globals of jsdom. `npm run long -- installing jsdom` runs the real jsdom. */
import { spawn } from 'node:child_process'
import { expect, test } from 'vitest'
import { resultOf } from '../../setup/program-process.ts'
import { projectFolder } from '../../setup/project.ts'

test("a page's peer works alone where Uint8Array is replaced, and says why it can neither join nor store", async () => {
  const script = `import { runInNewContext } from 'node:vm'
    const events = new EventTarget()
    Object.assign(globalThis, { addEventListener: events.addEventListener.bind(events), removeEventListener: events.removeEventListener.bind(events) })
    Object.defineProperty(globalThis, 'navigator', { value: { onLine: true } })
    const { createPeer } = await import('./src/entry/browser.ts')
    globalThis.Uint8Array = runInNewContext('Uint8Array')
    const peer = await createPeer({ cluster: 'shop', storage: 'memory' })
    await peer.put('cart', null, 'milk')
    console.log((await peer.get('cart')).texts[0])
    await peer.stop()
    for (const options of [{ storage: 'memory', join: '/ip4/127.0.0.1/tcp/4302/ws' }, { storage: 'data' }])
      await createPeer({ cluster: 'shop', ...options }).catch(error => console.log(error.code, error.message))
    process.exit()`
  const { text, stderr } = await resultOf(spawn(process.execPath, ['--input-type=module', '-e', script], { cwd: projectFolder }))
  expect(text, stderr).toMatch(/^milk\nERR_CONFIG .*jsdom.*\nERR_IDB_UNAVAILABLE .*jsdom.*'memory'/)
})
