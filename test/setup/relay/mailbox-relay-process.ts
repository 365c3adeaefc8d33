/** The built `dynamesh relay` as a process of its own, which ends with this one. */
import { join } from 'node:path'
import { endWithThisProcess } from '../processes/own-children.ts'
import { RunningProgram } from '../processes/program-process.ts'
import { projectFolder } from '../project.ts'

export interface RelayProcess {
  readonly program: RunningProgram
  readonly url: string
}

export async function relayProcess(
  flags: readonly string[],
  env: Readonly<Record<string, string>> = {}
): Promise<RelayProcess> {
  const main = join(projectFolder, 'dist/cli/main.js')
  // With a channel to this process, the relay would not choose its heap as it does for an operator.
  const program = new RunningProgram(['relay', '--port', '0', ...flags], main, { env })
  endWithThisProcess(program.child)
  const ready = await program.event(({ event }) => event === 'ready')
  return { program, url: String(ready['url']) }
}
