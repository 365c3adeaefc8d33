/**
 * Replays real editing sessions through `syncDoc`, and through y-websocket with its LevelDB server.
 * Each gets one server and two devices.
 *
 *     npm run bench -- text FOLDER [--only NAME,NAME] [--together 1]
 *
 * The folder has `.json.gz` files of https://github.com/josephg/editing-traces, which Joseph Gentle
 * has published under CC BY 4.0. The writers of a concurrent trace are spread over the devices, and
 * each edit waits until its device has what its writer had seen. A device makes `--together` edits,
 * and then waits until they are saved. The run fails unless both devices and a newcomer have
 * exactly the final text.
 *
 * Bytes are those of both directions on the TCP connections. "Open" is the newcomer's way from its
 * start to the text, and "reopen" that of the first device with a new `Doc`. The rival is installed
 * into a temporary folder.
 */
import { readdirSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { newFolder } from '../setup/folders.ts'
import { printTable } from '../setup/table.ts'
import { startDynamesh, startYWebsocket, type Contender, type Device } from './text/contenders.ts'
import { readTrace, type Trace } from './text/trace.ts'

const { values, positionals } = parseArgs({
  options: { only: { type: 'string' }, together: { type: 'string', default: '1' } },
  allowPositionals: true
})
const [folder, together] = [positionals[0], Number(values.together)]
if (folder === undefined || !(together >= 1))
  throw new Error('Usage: npm run bench -- text FOLDER [--only NAME,NAME] [--together 1]')
const names = readdirSync(folder)
  .flatMap(file => (file.endsWith('.json.gz') ? file.slice(0, -'.json.gz'.length) : []))
  .filter(name => values.only?.split(',').includes(name) ?? true)
if (names.length === 0) throw new Error(`${folder} has no such trace.`)

const rows: (readonly string[])[] = []
for (const name of names) {
  const trace = readTrace(join(folder, `${name}.json.gz`))
  for (const [contender, start] of Object.entries({
    dynamesh: startDynamesh,
    'y-websocket': startYWebsocket
  })) {
    rows.push([name, String(trace.edits.length), contender, ...(await measure(trace, start))])
    console.error(rows.at(-1)?.join(', '))
  }
}
printTable(
  [
    'trace',
    'edits',
    'through',
    'replay s',
    'B an edit, device 1',
    'device 2',
    'stored kB',
    'folder kB',
    'open ms',
    'open kB',
    'reopen ms'
  ],
  rows
)
console.log(
  'Every text ended exactly right. The traces are by Joseph Gentle (josephg/editing-traces), under CC BY 4.0.'
)
// The rival's server cannot be stopped wholly.
process.exit(0)

async function measure(
  trace: Trace,
  start: (folder: string) => Promise<Contender>
): Promise<readonly string[]> {
  const data = newFolder('bench')
  try {
    const contender = await start(data)
    const devices = [await contender.open(), await contender.open()]
    const replayMs = await timed(async () => {
      await Promise.all(devices.map((device, index) => replay(trace, device, index)))
      for (const device of devices) await shows(device, trace)
    })
    const bytes = devices.map(device => device.bytes() / trace.edits.length)
    const openMs = await timed(async () => {
      devices.push(await contender.open())
      await shows(devices[2] as Device, trace)
    })
    const openBytes = devices[2]?.bytes() ?? 0
    const reopenMs = await timed(async () =>
      shows({ doc: await (devices[0] as Device).reopen() }, trace)
    )
    for (const device of devices) await device.close()
    const storedBytes = await contender.stop()
    return [
      replayMs / 1000,
      ...bytes,
      storedBytes / 1000,
      folderBytes(data) / 1000,
      openMs,
      openBytes / 1000,
      reopenMs
    ].map(each => each.toFixed(0))
  } finally {
    rmSync(data, { recursive: true, force: true })
  }
}

async function replay({ edits }: Trace, device: Device, index: number): Promise<void> {
  let count = 0
  for (const { writer, seen, update } of edits) {
    if (writer % 2 !== index) continue
    if (!device.has(seen))
      await until(device, () => device.has(seen), 'an edit of the other device')
    device.edit(update)
    if (++count % together === 0) await device.saved()
  }
  await device.saved()
}

function shows(device: Pick<Device, 'doc'>, { finalText }: Trace): Promise<void> {
  const text = device.doc.getText()
  return until(
    device,
    () => text.length === finalText.length && text.toJSON() === finalText,
    'the final text'
  )
}

function until({ doc }: Pick<Device, 'doc'>, holds: () => boolean, what: string): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(
      () => reject(new Error(`${what} has not arrived in five minutes`)),
      300_000
    )
    const check = (): void => {
      if (!holds()) return
      clearTimeout(timer)
      doc.off('update', check)
      resolve()
    }
    doc.on('update', check)
    check()
  })
}

async function timed(work: () => Promise<void>): Promise<number> {
  const startMs = performance.now()
  await work()
  return performance.now() - startMs
}

function folderBytes(path: string): number {
  const files = readdirSync(path, { recursive: true, withFileTypes: true }).filter(entry =>
    entry.isFile()
  )
  return files.reduce(
    (sum, file) =>
      sum + (statSync(join(file.parentPath, file.name), { throwIfNoEntry: false })?.size ?? 0),
    0
  )
}
