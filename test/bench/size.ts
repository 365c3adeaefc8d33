/** `npm run bench -- size`: what each entry adds to a bundle, and which goals that meets. */
import { bundleSize, goals, type Size } from '../setup/bundle-size.ts'

const kB = (bytes: number): string => (bytes / 1000).toFixed(1)
const row = (name: string, ...cells: readonly string[]): void =>
  console.log(name.padEnd(22) + cells.map(cell => cell.padStart(18)).join(''))

async function measure(name: string, entry: string): Promise<{ readonly ours: Size; readonly total: Size }> {
  const [ours, total] = [await bundleSize(entry, 'ours'), await bundleSize(entry, 'with dependencies')]
  row(name, ...[ours.first, total.first - ours.first, ours.all, total.all - ours.all].map(bytes => kB(Math.max(bytes, 0))))
  return { ours, total }
}

row('kB, gzipped', 'at once: ours', 'dependencies', 'in all: ours', 'dependencies')
const store = await measure('dynamesh', 'browser-split')
await measure('dynamesh/unsplit', 'browser')
const core = await measure('dynamesh/core', 'core')
for (const entry of ['react', 'yjs', 'level', 'simulation', 'conformance']) await measure(`dynamesh/${entry}`, entry)
console.log('\nThe dependencies that dynamesh loads on demand are libp2p and its cryptography. dynamesh/react loads dynamesh on demand.\n')
for (const [what, bytes, goal] of [
  ['before an app draws local data, with dependencies', store.total.first, goals.firstDraw],
  ['ours in the entry chunk', store.ours.first, goals.ours],
  ['all of ours in a browser', store.ours.all, goals.ours],
  ['ours in dynamesh/core', core.ours.all, goals.core]
] as const)
  console.log(`${what}: ${kB(bytes)} kB, goal ${kB(goal)}: ${bytes <= goal ? 'met' : 'NOT met'}`)
