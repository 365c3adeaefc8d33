import { readFileSync } from 'node:fs'

/** The CPU time and the writes of all servers so far, and the memory of the largest, by Linux. */
export function usageOf({
  pids
}: {
  readonly pids: readonly (number | undefined)[]
}): Record<'cpuMs' | 'writes' | 'residentMb', number> {
  const [tickMs, pageBytes] = [10, 4096]
  let [cpuMs, writes, residentMb] = [0, 0, 0]
  for (const pid of pids) {
    // The name of the program may have spaces. proc(5) gives the field after it the number 3.
    const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)?.split(' ')
    const field = (number: number): number => Number(fields?.[number - 3])
    cpuMs += (field(14) + field(15)) * tickMs
    writes += Number(/syscw: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1])
    residentMb = Math.max(residentMb, (field(24) * pageBytes) / 1e6)
  }
  return { cpuMs, writes, residentMb }
}
