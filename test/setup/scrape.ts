/** Reads the metrics port of a running peer, and the files that are shipped for operators. */
import { setInterval } from 'node:timers/promises'
import type { RunningPeer } from './program-process.ts'
import { readText } from './project.ts'

export const deployFile = (name: string): string => readText(`src/cli/deploy/${name}`)

export async function urlOf(peer: RunningPeer, path = '/metrics'): Promise<URL> {
  return new URL(path, String((await peer.event(({ event }) => event === 'metrics'))['url']))
}

/** Values by series, as the text names them but without `dynamesh_`. */
export function samplesOf(text: string): Readonly<Record<string, number>> {
  return Object.fromEntries(
    [...text.matchAll(/^dynamesh_(.+) (\S+)$/gm)].map(([, series = '', value]) => [
      series,
      Number(value)
    ])
  )
}

export async function scrape(peer: RunningPeer): Promise<string> {
  return (await fetch(await urlOf(peer))).text()
}

/** For conditions in other processes that send no event. Fails after two minutes, or `withinMs`. */
export async function poll(
  what: string,
  holds: () => boolean | Promise<boolean>,
  withinMs = 120_000
): Promise<void> {
  const untilMs = performance.now() + withinMs
  for await (const _ of setInterval(200)) {
    if (await holds()) return
    if (performance.now() > untilMs) throw new Error(`waited in vain: ${what}`)
  }
}
