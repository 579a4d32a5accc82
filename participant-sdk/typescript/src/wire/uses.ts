// The headers by which the calls of a transaction learn which resources the others have used.

const MAX_ELEMENTS = 1000;
const ELEMENT = /^((?:[\w.-]|%[0-9A-F]{2})+)=(r|w|s|s:.*)$/;

export const HOLDER = /^[\w.:/[\]-]{1,300}$/;
export const CALL_MODES = ["single", "shared", "separate"] as const;

/**
 * The treatment of a call that uses a database which the transaction has already written. With "single" it fails, with
 * "shared" it continues the earlier call's work, and with "separate" it runs beside that work, without seeing it.
 */
export type CallMode = (typeof CALL_MODES)[number];

/** A resource was only read, written in its shared branch, or written in another one. A later kind prevails. */
const KINDS = ["r", "s", "w"] as const;

export interface Use {
  kind: (typeof KINDS)[number];
  /** The signed address of the process that has the shared branch. */
  holder?: string;
}

/** The uses of resources, by their names as the header `vow-resources` spells them. */
export class Uses extends Map<string, Use> {
  /** Returns undefined if the header is invalid. */
  static parse(header: string): Uses | undefined {
    const [version, ...elements] = header.split(",");
    if (version !== "1" || elements.length > MAX_ELEMENTS) {
      return undefined;
    }

    const uses = new Uses();
    for (const element of elements) {
      const [, name, use] = ELEMENT.exec(element) ?? [];
      const holder = use?.startsWith("s:") ? use.slice(2) : undefined;
      if (!name || uses.has(name) || (holder !== undefined && !HOLDER.test(holder))) {
        return undefined;
      }
      uses.set(name, { kind: use![0] as Use["kind"], holder });
    }
    return uses;
  }

  /** Adds each use, unless an earlier one of its resource prevails. */
  merge(uses: Iterable<readonly [string, Use]>): this {
    for (const [name, use] of uses) {
      const earlier = this.get(name);
      if (!earlier || KINDS.indexOf(use.kind) >= KINDS.indexOf(earlier.kind)) {
        this.set(name, use);
      }
    }
    return this;
  }

  /** Returns the uses other than reads. */
  writes(): Uses {
    return new Uses([...this].filter(([, { kind }]) => kind !== "r"));
  }

  format(): string {
    const elements = [...this].map(([name, { kind, holder }]) => `${name}=${kind}${holder ? `:${holder}` : ""}`);
    return ["1", ...elements].join(",");
  }
}

export function isCallMode(value: unknown): value is CallMode {
  return CALL_MODES.some((mode) => mode === value);
}
