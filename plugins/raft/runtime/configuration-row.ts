import { BinaryReader, BinaryWriter } from '../../../lib/binary.ts'
import type { AppliedConfiguration } from '../../../storage/database/database.ts'
import { allMembers, allVoters, emptyConfiguration, type Configuration } from '../core/index.ts'
import { readConfiguration, writeConfiguration } from '../transport/codec.ts'

/** Converts a Raft configuration to the form that the database stores. */
export function appliedConfiguration (configuration: Configuration): AppliedConfiguration {
  const out = new BinaryWriter()
  writeConfiguration(out, configuration)
  const voters = [...allVoters(configuration)]
  const learners = [...allMembers(configuration)].filter((id) => !voters.includes(id))
  return { bytes: out.finish(), voters, learners }
}

/** Reads the Raft configuration from the database. Returns an empty configuration if none is stored. */
export function configurationOf (applied: AppliedConfiguration | null): Configuration {
  return applied === null ? emptyConfiguration : readConfiguration(new BinaryReader(applied.bytes))
}
