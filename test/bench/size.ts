/** `npm run bench -- size`: what each entry adds to a bundle, and whether the budgets are met. */
import { budgetBytes, bundleSize, sizedApp, type Size } from '../setup/bundle-size.ts'

const kB = (bytes: number): string => (bytes / 1000).toFixed(1)
const row = (name: string, ...cells: readonly string[]): void =>
  console.log(name.padEnd(22) + cells.map(cell => cell.padStart(18)).join(''))

async function measure(
  name: string,
  file: string
): Promise<{ readonly ours: Size; readonly total: Size }> {
  const [ours, total] = [
    await bundleSize(file, 'ours'),
    await bundleSize(file, 'with dependencies')
  ]
  row(
    name,
    ...[ours.first, total.first - ours.first, ours.all, total.all - ours.all].map(bytes =>
      kB(Math.max(bytes, 0))
    )
  )
  return { ours, total }
}

row('kB, gzipped', 'at once: ours', 'dependencies', 'in all: ours', 'dependencies')
const app = await measure('a real app', sizedApp)
await measure('every export', 'src/entry/browser-split.ts')
await measure('dynamesh/unsplit', 'src/entry/browser.ts')
const core = await measure('dynamesh/core', 'src/entry/core.ts')
for (const entry of [
  'react',
  'yjs',
  'order',
  'tanstack',
  'http',
  'level',
  'simulation',
  'conformance'
])
  await measure(`dynamesh/${entry}`, `src/entry/${entry}.ts`)
console.log(
  '\nA real app imports createPeer, json and the data types. What it loads on demand is the engine, libp2p and its cryptography.\n'
)
for (const [what, bytes, budget] of [
  ['before a real app draws local data, with dependencies', app.total.first, budgetBytes.firstDraw],
  ['ours in dynamesh/core', core.ours.all, budgetBytes.core]
] as const)
  console.log(
    `${what}: ${kB(bytes)} kB, budget ${kB(budget)}: ${bytes <= budget ? 'met' : 'NOT met'}`
  )
console.log(`what a client loads in the end: ${kB(app.total.client)} kB, no budget`)
console.log(`what a member without a mailbox loads: ${kB(app.total.member)} kB, no budget`)
console.log(`all scripts, with those of the mailbox: ${kB(app.total.all)} kB, no budget`)
