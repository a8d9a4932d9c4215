/**
 * The project's `deno lint` rules, with the prefix `walraft/`. Deno's plugin interface requires the default
 * export.
 */
import { fileURLToPath } from "node:url";
import { importRejection, isTest } from "./import_rules.ts";

const REPOSITORY_ROOT = fileURLToPath(new URL("../../", import.meta.url));

const FUNCTION_LINES_MAX = 70;

/**
 * Globals that the core must not use, because they bypass its interfaces to the host (its ports). Each global
 * is mapped to its replacement.
 */
const IMPURE_NAMES: ReadonlyMap<string, string> = new Map([
  ["Date", "the Clock port"],
  ["performance", "the Clock port"],
  ["setTimeout", "the Clock port"],
  ["setInterval", "the Clock port"],
  ["clearTimeout", "the Clock port"],
  ["clearInterval", "the Clock port"],
  ["crypto", "the Random port"],
  ["Deno", "the Disk and Transport ports"],
  ["process", "an argument that main.ts passes in"],
  ["console", "the EventSink port"],
  ["fetch", "the Transport port"],
]);
const GLOBAL_OBJECTS: ReadonlySet<string> = new Set(["globalThis", "self", "window"]);

const BARRELS = [
  "net/client/mod.ts",
  "net/client/procedures/mod.ts",
  "net/client/procedures/inside.ts",
  "net/client/procedures/globals/all.ts",
];
const PLUGIN_FILE = "tests/tidy/lint_plugin.ts";

function pathOf(context: Deno.lint.RuleContext): string {
  const name = context.filename;
  return name.startsWith(REPOSITORY_ROOT) ? name.slice(REPOSITORY_ROOT.length) : name.replace(/^\/+/, "");
}

function isPure(path: string): boolean {
  return path.startsWith("core/") && !path.startsWith("core/host/") && !isTest(path);
}

function lineCount(text: string): number {
  return text.split("\n").length - (text.endsWith("\n") ? 1 : 0);
}

const importDirection: Deno.lint.Rule = {
  create(context) {
    const from = pathOf(context);
    const check = (node: Deno.lint.Node, specifier: string, typeOnly: boolean) => {
      const rejection = importRejection(from, specifier, typeOnly);
      if (rejection !== undefined) context.report({ node, message: rejection });
    };
    return {
      ImportDeclaration(node) {
        const typeOnly = node.importKind === "type" ||
          (node.specifiers.length > 0 &&
            node.specifiers.every((each) => each.type === "ImportSpecifier" && each.importKind === "type"));
        check(node, node.source.value, typeOnly);
      },
      ExportNamedDeclaration(node) {
        if (node.source) check(node, node.source.value, node.exportKind === "type");
      },
      ExportAllDeclaration(node) {
        check(node, node.source.value, node.exportKind === "type");
      },
      ImportExpression(node) {
        if (node.source.type === "Literal" && typeof node.source.value === "string") {
          check(node, node.source.value, false);
        }
      },
      TSImportType(node) {
        const literal = node.argument.type === "TSLiteralType" ? node.argument.literal : node.argument;
        if (literal.type === "Literal" && typeof literal.value === "string") check(node, literal.value, true);
      },
    };
  },
};

const pureCore: Deno.lint.Rule = {
  create(context) {
    if (!isPure(pathOf(context))) return {};
    const report = (node: Deno.lint.Node, name: string, instead: string) =>
      context.report({
        node,
        message: `${name} is not available to the pure core; use ${instead}`,
        hint: "The ports are in core/base/ports.ts; core/host implements them",
      });
    return {
      Identifier(node) {
        const instead = IMPURE_NAMES.get(node.name);
        if (instead !== undefined && isReference(node)) report(node, node.name, instead);
      },
      MemberExpression(node) {
        const { object, property } = node;
        if (object.type !== "Identifier" || object.name !== "Math") return;
        const name = property.type === "Identifier" ? property.name : "";
        if (name === "random" || node.computed) report(node, "Math.random", "the Random port");
      },
    };
  },
};

/** Whether the identifier refers to a global, as opposed to a property or key with the same name. */
function isReference(node: Deno.lint.Identifier): boolean {
  const parent = node.parent;
  switch (parent.type) {
    case "MemberExpression":
      return parent.object === node || parent.computed ||
        (parent.object.type === "Identifier" && GLOBAL_OBJECTS.has(parent.object.name));
    case "Property":
      return parent.value === node || parent.computed;
    case "PropertyDefinition":
      return parent.value === node || parent.computed;
    case "MethodDefinition":
    case "TSMethodSignature":
    case "TSPropertySignature":
    case "TSAbstractMethodDefinition":
    case "TSAbstractPropertyDefinition":
      return parent.computed;
    case "TSQualifiedName":
      return parent.left === node;
    case "ImportSpecifier":
    case "ExportSpecifier":
    case "LabeledStatement":
      return false;
    default:
      return true;
  }
}

const noPrivateKeyword: Deno.lint.Rule = {
  create(context) {
    const check = (node: Deno.lint.Node) => {
      // Look for `private` in the source text, because the AST omits the keyword for constructor parameters.
      if (!/^(static\s+|override\s+)*private\b/.test(context.sourceCode.getText(node))) return;
      context.report({
        node,
        message: "The private keyword is not enforced at run time; use a #private name",
      });
    };
    return { PropertyDefinition: check, MethodDefinition: check, TSParameterProperty: check };
  },
};

const noDefaultExport: Deno.lint.Rule = {
  create(context) {
    if (pathOf(context) === PLUGIN_FILE) return {};
    const message = "A default export can be imported under any name; use a named export";
    return {
      ExportDefaultDeclaration: (node) => context.report({ node, message }),
      ExportSpecifier(node) {
        if (node.exported.type === "Identifier" && node.exported.name === "default") {
          context.report({ node, message });
        }
      },
    };
  },
};

const noBarrel: Deno.lint.Rule = {
  create(context) {
    if (BARRELS.includes(pathOf(context))) return {};
    const message = `Only ${BARRELS.join(", ")} may re-export; import from the file that declares the name`;
    return {
      ExportAllDeclaration: (node) => context.report({ node, message }),
      ExportNamedDeclaration(node) {
        if (node.source) context.report({ node, message });
      },
    };
  },
};

const noAny: Deno.lint.Rule = {
  create(context) {
    return {
      TSAnyKeyword: (node) =>
        context.report({ node, message: "The any type disables type checking; use unknown and narrow it" }),
    };
  },
};

/**
 * Methods that are often called with a whole collection as spread arguments, each mapped to what to use
 * instead.
 */
const VARIADIC: ReadonlyMap<string, string> = new Map([
  ["push", "a loop"],
  ["unshift", "an array literal"],
  ["splice", "an array literal"],
  ["max", "reduce"],
  ["min", "reduce"],
]);
/** This code assembles WebAssembly modules from short, fixed sequences of bytes. */
const FIXED_SEQUENCES = ["core/sql/wasm/int64_adapter.ts", "core/sql/wasm/own_stack.ts"];

const noSpreadArguments: Deno.lint.Rule = {
  create(context) {
    const path = pathOf(context);
    if (!/^(?:core|net)\/.*\.tsx?$/.test(path) || isTest(path) || FIXED_SEQUENCES.includes(path)) return {};
    return {
      CallExpression(node) {
        const { callee } = node;
        if (callee.type !== "MemberExpression" || callee.property.type !== "Identifier") return;
        const instead = VARIADIC.get(callee.property.name);
        if (instead === undefined || !node.arguments.some(({ type }) => type === "SpreadElement")) return;
        context.report({
          node,
          message:
            `Spreading about 100,000 items into ${callee.property.name}() overflows the stack; use ${instead}`,
        });
      },
    };
  },
};

const noUnfinishedNote: Deno.lint.Rule = {
  create(context) {
    return {
      Program() {
        for (const comment of context.sourceCode.getAllComments()) {
          const mark = /\b(TODO|FIXME|XXX|HACK)\b/.exec(comment.value);
          if (mark === null) continue;
          context.report({
            range: comment.range,
            message: `${mark[1]} in a comment: finish the work, or track it outside the code`,
          });
        }
      },
    };
  },
};

const functionLength: Deno.lint.Rule = {
  create(context) {
    if (isTest(pathOf(context))) return {};
    const check = (node: Deno.lint.Node) => {
      const lines = lineCount(context.sourceCode.getText(node));
      if (lines <= FUNCTION_LINES_MAX) return;
      context.report({
        range: [node.range[0], node.range[0] + 1],
        message: `Function has ${lines} lines, more than ${FUNCTION_LINES_MAX}; extract part of it`,
      });
    };
    return { FunctionDeclaration: check, FunctionExpression: check, ArrowFunctionExpression: check };
  },
};

export default {
  name: "walraft",
  rules: {
    "import-direction": importDirection,
    "pure-core": pureCore,
    "no-private-keyword": noPrivateKeyword,
    "no-default-export": noDefaultExport,
    "no-barrel": noBarrel,
    "no-any": noAny,
    "no-spread-arguments": noSpreadArguments,
    "no-unfinished-note": noUnfinishedNote,
    "function-length": functionLength,
  },
} satisfies Deno.lint.Plugin;
