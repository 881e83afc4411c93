// Builds the console into the Python package, or into the directory given. The output depends only on the sources and
// the lock file. `--tests` bundles the unit tests into build/ instead.
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

const here = dirname(fileURLToPath(import.meta.url));
const read = (path) => readFileSync(join(here, path), "utf8");
const common = { absWorkingDir: here, bundle: true, charset: "utf8", format: "esm", logLevel: "warning", preserveSymlinks: true };
const browser = { ...common, minify: true, metafile: true, legalComments: "none", target: ["es2022", "chrome111", "safari16.4"] };
const fill = (template, values) => template.replace(/\{\{(\w+)\}\}/g, (_, name) => values[name]);

async function buildConsole(out) {
  const { metafile } = await build({
    ...browser,
    entryPoints: { console: "src/main.tsx", style: "src/style/console.css", icon: "src/icon.svg" },
    outdir: join(out, "assets"),
    entryNames: "[name]-[hash]",
    splitting: true,
    loader: { ".woff2": "file", ".svg": "copy" },
  });
  const outputs = Object.entries(metafile.outputs);
  const url = (path) => `assets/${basename(path)}`;
  const named = (pattern) => outputs.find(([path]) => pattern.test(basename(path)));
  const [script, { imports }] = named(/^console-.*\.js$/);
  const preloads = imports
    .filter((each) => each.kind === "import-statement")
    .map((each) => `<link rel="modulepreload" href="${url(each.path)}" />`);
  const values = {
    script: url(script),
    style: url(named(/\.css$/)[0]),
    icon: url(named(/\.svg$/)[0]),
    preloads: preloads.join(""),
  };
  writeFileSync(join(out, "index.html"), fill(read("src/index.html"), values));
  return metafile;
}

/** Build the proof checker as one file, whose policy allows its own script and style and no network access. */
async function buildVerifier(out) {
  const entryPoints = ["src/proof/standalone.tsx", "src/style/verify.css"];
  const { metafile, outputFiles } = await build({ ...browser, entryPoints, outdir: out, write: false });
  const [script, style] = [".js", ".css"].map((ending) => outputFiles.find((each) => each.path.endsWith(ending)).text);
  const hash = (text) => `'sha256-${createHash("sha256").update(text).digest("base64")}'`;
  const policy = `default-src 'none'; script-src ${hash(script)}; style-src ${hash(style)}; img-src data:; base-uri 'none'; form-action 'none'`;
  writeFileSync(
    join(out, "verify.html"),
    fill(read("src/proof/verify.html"), { script, style, policy, notices: notices(metafile) }),
  );
  return metafile;
}

/** Return the licence text of every package that contributed to the builds. */
function notices(...metafiles) {
  const paths = metafiles.flatMap((each) => Object.keys(each.inputs));
  const packages = new Set(paths.map((path) => /^(.*node_modules\/(?:@[^/]+\/)?[^/]+)/.exec(path)?.[1]).filter(Boolean));
  const notice = (path) => {
    const { name, version, license } = JSON.parse(read(`${path}/package.json`));
    const file = readdirSync(join(here, path)).find((each) => /^licen[sc]e/i.test(each));
    if (!file) throw new Error(`${name} has no licence file`);
    return `${name} ${version} (${license})\n\n${read(`${path}/${file}`).replaceAll("\r", "").trim()}\n`;
  };
  return [...packages]
    .sort()
    .map(notice)
    .join(`\n${"=".repeat(80)}\n\n`);
}

if (process.argv[2] === "--tests") {
  rmSync(join(here, "build"), { recursive: true, force: true });
  await build({ ...common, entryPoints: ["test/*.test.ts"], outdir: "build", platform: "node" });
} else {
  const out = resolve(process.argv[2] ?? join(here, "../../src/fauna/web/console"));
  rmSync(join(out, "assets"), { recursive: true, force: true });
  mkdirSync(out, { recursive: true });
  const built = [await buildConsole(out), await buildVerifier(out)];
  writeFileSync(join(out, "licenses.txt"), `The FaunaDB console includes the following software.\n\n${notices(...built)}`);
}
