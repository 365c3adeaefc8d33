/** Servers, back ends and devices in the simulator. Each start of a peer starts its program anew. */
import { BackEnd } from '../../../../src/app/actions/back-end.ts'
import { actionGrants } from '../../../../src/app/actions/calls.ts'
import type { ActionDefinitions } from '../../../../src/app/actions/definition.ts'
import { PageActions } from '../../../../src/app/actions/page.ts'
import type { ActionFailure, Actions } from '../../../../src/app/actions/types.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import type { ClusterOptions } from '../../../../src/simulation/cluster/cluster.ts'
import type { PeerProfile } from '../../../../src/simulation/cluster/peer-dependencies.ts'
import type { TicketGrant } from '../../../../src/store/api/access.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import { senderOf } from '../../../../src/app/keys/action-keys.ts'
import type { Environment } from '../../../../src/store/support/environment.ts'
import { authority, GuardedCluster } from '../../authority.ts'

/** One run of a peer, as its program has it. */
export interface Process {
  readonly name: PeerId
  readonly peer: Peer
  readonly environment: Environment
  readonly isOver: () => boolean
}

export class Stage {
  readonly cluster: GuardedCluster
  readonly failures: ActionFailure[] = []
  readonly #processes = new Map<PeerId, Process>()

  constructor(options: ClusterOptions) {
    // Servers that a fault adds need a ticket too.
    const profile = (): PeerProfile => ({
      weight: 4,
      mayRollBack: true,
      entry: {
        authority,
        ticket: ({ peerId }) => this.cluster.ticket({ peerId, role: 'operator' })
      }
    })
    this.cluster = new GuardedCluster({ trace: false, ...options, peers: 0, profile })
  }

  async addServers(count: number): Promise<readonly PeerId[]> {
    const servers = Array.from({ length: count }, () => this.cluster.add())
    await this.cluster.comeUp()
    return servers
  }

  addBackEnd(
    program: (process: Process) => unknown,
    profile: PeerProfile = { weight: 0, isEntrance: false }
  ): PeerId {
    return this.#run(
      this.cluster.admit(() => ({ role: 'operator' }), profile),
      program
    )
  }

  addDevice(
    user: string,
    grants: readonly TicketGrant[],
    program: (process: Process, actions: Actions) => unknown
  ): PeerId {
    const name: PeerId = this.cluster.admit(
      () => ({ grants: [...grants, ...actionGrants(user, name)] }),
      { durable: false, isEntrance: false }
    )
    return this.#run(name, process =>
      program(process, new PageActions(process.environment, process.peer, senderOf(user, name)))
    )
  }

  serve({ peer, environment, isOver }: Process, definitions: ActionDefinitions): BackEnd {
    return new BackEnd(environment, peer, new Map(Object.entries(definitions)), failure => {
      if (!isOver()) this.failures.push(failure)
    })
  }

  /** The program's present run, unless its peer is down or paused. */
  process(name: PeerId): Process | undefined {
    const process = this.#processes.get(name)
    return process?.isOver() === false && !this.cluster.peer(name).isPaused ? process : undefined
  }

  #run(name: PeerId, program: (process: Process) => unknown): PeerId {
    const host = this.cluster.peer(name)
    host.onStart = () => {
      const { run } = host
      if (run === undefined) return
      const { clock, random } = run.platform()
      const environment = { ...clock, randomBytes: (count: number) => random.bytes(count) }
      const started = run.call(async peer => {
        const process = { name, peer, environment, isOver: () => run.isOver }
        this.#processes.set(name, process)
        program(process)
      })
      this.cluster.time.watch(started)
    }
    host.onStart()
    return name
  }
}
