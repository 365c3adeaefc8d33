/** Reads the metrics port of a running peer, and the files that are shipped for operators. */
import type { RunningPeer } from './processes/program-process.ts'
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
