"""`tribe init` with `--dir`. test_production_page.py starts the cluster that it makes."""
import json
import shutil
import subprocess
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from certificates import Certificate
from cluster import Cluster, tribe
from job_clusters import planned
from resp_client import OK, RESPConnection
from servers import REPOSITORY, TRIBE

HOSTS = ["a.example.com", "b.example.com", "2001:db8::3"]


def init(folder: Path, *words: str, text: str = "") -> subprocess.CompletedProcess:
    return subprocess.run([TRIBE, "init", *words, "--dir", folder], input=text, capture_output=True, encoding="utf-8",
                          timeout=60, check=False)


def files(folder: Path) -> dict:
    return {file.name: (file.read_text(), file.stat().st_mode & 0o777) for file in folder.iterdir()}


def test_a_server_that_joins_gets_the_same_private_files(tmp_path):
    first, second = tmp_path / "first", tmp_path / "second"
    made = init(first, "shop", *HOSTS, "--listen", "::", "--slack-webhook-file", "-",
                text="\ufeffhttps://hooks.example.com/x \r\n")
    assert (first / "app.env").read_text() in made.stdout and "--node n3" in made.stdout, made
    assert (first / "admin.env").read_text().split("=")[-1] not in made.stdout
    app = dict(line.split("=", 1) for line in (first / "app.env").read_text().splitlines())
    assert all(app[f"KV_REST_API_{end}"] == app[f"UPSTASH_REDIS_REST_{end}"] for end in ("URL", "TOKEN"))
    joined = init(second, "--join", "-", "--node", "n2", text=(first / "join.json").read_text())
    assert "-d b.example.com" in joined.stdout and "tribe@n1" not in joined.stdout
    assert {name for name, _ in files(first).items() ^ files(second).items()} == {"admin.env", "join.json"}
    assert (second / "admin.env").read_text().startswith("TRIBE_URL=https://b.example.com:8443,https://a.")
    modes = {name: mode for name, (_, mode) in files(first).items()}
    assert [modes.pop(name) for name in ("cluster.json", "admin.env", "app.env", "join.json")] == [0o644] + [0o600] * 3
    assert len(modes) == 4 and set(modes.values()) <= {0o600, 0o440}
    settings = json.loads((second / "cluster.json").read_text())
    assert "groups" not in settings and "snapshot" not in settings["cache"] and settings["listen"] == "::"
    assert settings["replicas"] == 3
    Certificate(second)
    assert tribe("config", "check", str(second / "cluster.json"), "--node", "n2").returncode == 0


def test_only_the_url_for_caches_names_a_database(tmp_path):
    init(tmp_path, "shop", *HOSTS)
    app = dict(line.split("=", 1) for line in (tmp_path / "app.env").read_text().splitlines())
    assert [urlsplit(app[name]).path for name in ("REDIS_URL", "UPSTASH_REDIS_REST_URL", "KV_REST_API_URL")] == [""] * 3
    assert app["REDIS_CACHE_URL"] == app["REDIS_URL"] + "/16"
    assert {token.get("database") for token in json.loads((tmp_path / "tokens.json").read_text())} == {None}


def test_the_redis_password_leads_to_database_0_and_is_no_admin(tmp_path):
    variables = json.loads(init(tmp_path, "shop", *HOSTS, "--json").stdout)["variables"]
    assert (variables["REDIS_HOST"], variables["REDIS_PORT"]) == (HOSTS[0], "6380")
    assert variables["TRIBE_TOKEN"] in variables["REDIS_URL"]
    with (planned(1, tokensFile=str(tmp_path / "tokens.json")) as cluster,
          RESPConnection(cluster["n1"].start().resp_port) as redis):
        assert redis.call("AUTH", variables["REDIS_PASSWORD"]) == OK and b" db=0 " in redis.call("CLIENT", "INFO")
        assert redis.call("EVAL", "return redis.call('INCR', 'count')", 0) == 1 and redis.call("GET", "count") == b"1"
        assert redis.call("FLUSHDB").code == "NOPERM"


@pytest.mark.full
def test_the_cache_of_django_works_at_the_url_for_caches(tmp_path):
    from django.core.cache.backends.redis import RedisCache

    url = urlsplit(json.loads(init(tmp_path, "shop", *HOSTS, "--json").stdout)["variables"]["REDIS_CACHE_URL"])
    with planned(1, tokensFile=str(tmp_path / "tokens.json")) as cluster:
        port = cluster["n1"].start().resp_port
        cache = RedisCache(f"redis://{url.username}:{url.password}@127.0.0.1:{port}{url.path}", {})
        cache.set_many({"page": "html", "visits": 1})
        assert cache.get("page") == "html" and cache.incr("visits") == 2
        assert cache.clear() and cache.get("page") is None


@pytest.mark.parametrize("words, cure", [
    ("shop a.example.com A.example.com", "name each server once"), ("shop", "its hosts"),
    ("a.example.com b.example.com", "a name for the cluster"), ("shop https://a.example.com", "a name that others"),
    ('sh"op a', "letters"), ("shop a --slack-webhook-file -", "URL of the webhook"),
    ("shop a --listen a", "IP address"),
    ("--join -", "--node"), ("--join - --node n2", "tribe join-file"), ("shop --join - --node n2", "only")])
def test_bad_input_names_the_cure_and_writes_nothing(tmp_path, words, cure):
    refused = init(tmp_path / "etc", *words.split())
    assert refused.returncode == 2 and cure in refused.stderr and not files(tmp_path), refused


def test_a_damaged_join_file_or_an_unknown_node_is_refused(tmp_path):
    init(tmp_path / "first", "shop", *HOSTS)
    whole = json.loads((tmp_path / "first/join.json").read_text())
    for node, more, words in [("n4", {}, "n1, n2, n3"), ("n2", {"../other": "x"}, "not a whole"),
                              ("n2", {"tokens.json": "["}, "tokens.json")]:
        assert words in init(tmp_path / "second", "--join", "-", "--node", node, text=json.dumps(whole | more)).stderr
    assert [file.name for file in tmp_path.iterdir()] == ["first"]


@pytest.mark.parametrize(("name", "count", "hosts", "is_moved"), [
    ("tribe", 1, HOSTS, True), ("shop", 1, HOSTS, True), ("other", 3, HOSTS, True), ("shop", 3, HOSTS, False),
    ("shop", 1, HOSTS[:1], False)])
def test_a_joining_server_moves_aside_the_data_of_a_single_node_or_another_cluster(
        tmp_path, name, count, hosts, is_moved):
    init(tmp_path / "first", "shop", *hosts)
    used, taken = tmp_path / "second/data/n1", tmp_path / "second/data/n1.before-join"
    cluster = Cluster(count, {"cluster": name, "dataDir": str(used)})
    try:
        node = cluster["n1"].start()
        taken.mkdir()
        words = (tmp_path / "second", "--join", str(tmp_path / "first/join.json"), "--node", "n1")
        if is_moved:
            refused = init(*words)
            assert refused.returncode == 2 and "stop it first" in refused.stderr
            assert [file.name for file in (tmp_path / "second").iterdir()] == ["data"]
        node.kill()
    finally:
        cluster.end()

    identity = (used / "node.json").read_text()
    joined = init(*words)
    assert joined.returncode == 0 and (f"Moved {used} to {taken}-2" in joined.stdout) == is_moved
    assert used.exists() != is_moved
    assert (Path(f"{taken}-2" if is_moved else used) / "node.json").read_text() == identity


def test_a_linked_data_directory_is_not_renamed(tmp_path):
    init(tmp_path / "first", "shop", *HOSTS)
    (tmp_path / "disk").mkdir()
    (tmp_path / "disk/roster.foreign").touch()
    (tmp_path / "second/data").mkdir(parents=True)
    (tmp_path / "second/data/n2").symlink_to(tmp_path / "disk")
    refused = init(tmp_path / "second", "--join", str(tmp_path / "first/join.json"), "--node", "n2")
    assert refused.returncode == 2 and "move its files out" in refused.stderr
    assert (tmp_path / "second/data/n2").is_symlink()


@pytest.mark.parametrize("more", [{}, {"cache": {"snapshot": {"every": "15m"}}}], ids=["this package", "earlier ones"])
def test_only_the_settings_of_the_package_are_replaced(tmp_path, more):
    packaged = json.dumps(json.loads((REPOSITORY / "scripts/deploy/debian/cluster.json").read_text()) | more, indent=4)
    (tmp_path / "cluster.json").write_text(packaged.replace("8080", "8081"))
    assert "already has cluster.json" in init(tmp_path, "shop", *HOSTS).stderr and len(files(tmp_path)) == 1
    (tmp_path / "cluster.json").write_text(packaged)
    made = json.loads(init(tmp_path, "shop", *HOSTS, "--json").stdout)
    assert made["variables"]["TRIBE_SIGNING_KEY"] == (tmp_path / "push.keys").read_text().strip()
    before = files(tmp_path)
    assert "move them away" in init(tmp_path, "shop", *HOSTS).stderr and files(tmp_path) == before


def test_the_join_file_has_the_files_of_today(tmp_path):
    first, fourth = tmp_path / "first", tmp_path / "fourth"
    init(first, "shop", *HOSTS)
    settings = json.loads((first / "cluster.json").read_text())
    settings["nodes"].append(settings["nodes"][0] | {"id": "n4", "host": "d.example.com"})
    (first / "cluster.json").write_text(json.dumps(settings))
    (first / "admin.env").write_text("TRIBE_URL=https://a.example.com:8443\nTRIBE_TOKEN=new\n")
    joined = init(fourth, "--join", "-", "--node", "n4", text=tribe("join-file", "--dir", str(first)).stdout)
    assert "tribe@n4" in joined.stdout and json.loads((fourth / "cluster.json").read_text()) == settings
    assert (fourth / "admin.env").read_text() == (
        "TRIBE_URL=https://d.example.com:8443,https://a.example.com:8443\nTRIBE_TOKEN=new\n")
    (first / "cluster.json").write_text("{")
    damaged, absent = tribe("join-file", "--dir", str(first)), tribe("join-file", "--dir", str(tmp_path))
    assert "cluster.json" in damaged.stderr and "as root" in absent.stderr and not damaged.stdout + absent.stdout


WEBHOOK = "https://hooks.example.com/services/T0/B0/x\n"
USUAL = {"secretFile": "secret", "tokensFile": "tokens.json", "keysFile": "push.keys", "slackWebhookFile": "slack"}


def move_files(folder: Path, path_of) -> str:
    """Sets up a first server whose four files have other paths, and returns its join file."""
    init(folder, "shop", *HOSTS, "--slack-webhook-file", "-", text=WEBHOOK)
    settings = (folder / "cluster.json").read_text()
    for key, name in USUAL.items():
        path = folder / path_of(name).replace("{id}", "n1")
        path.parent.mkdir(exist_ok=True)
        (folder / name).rename(path)
        settings = settings.replace(f'"{key}": "{name}"', f'"{key}": "{path_of(name)}"')
    (folder / "cluster.json").write_text(settings)
    (folder / "app.env").unlink()
    printed = tribe("join-file", "--dir", str(folder))
    assert printed.returncode == 0, printed.stderr
    return printed.stdout


@pytest.mark.parametrize("form", ["FOLDER/NAME", "FOLDER//./our-NAME", "our-NAME", "{id}-NAME"])
def test_a_server_joins_with_the_names_in_the_settings(tmp_path, form):
    folder = tmp_path / "tribe"
    join = move_files(folder, lambda name: form.replace("FOLDER", str(folder)).replace("NAME", name))
    before = files(folder)
    shutil.rmtree(folder)
    joined = init(Path(f"{folder}/."), "--join", "-", "--node", "n2", text=join)
    assert joined.returncode == 0 and "Move" not in joined.stdout, joined
    after = {name.replace("n2-", "n1-"): file for name, file in files(folder).items()}
    assert {name for name, _ in before.items() ^ after.items()} == {"admin.env", "join.json"}
    Certificate(folder)
    assert tribe("config", "check", str(folder / "cluster.json"), "--node", "n2").returncode == 0


@pytest.mark.parametrize("form", ["ROOT/keys/NAME", "../keys/NAME", "keys/NAME"])
def test_a_joining_server_writes_only_into_its_folder_and_says_what_to_move(tmp_path, form):
    folder = tmp_path / "tribe"
    join = move_files(folder, lambda name: form.replace("ROOT", str(tmp_path)).replace("NAME", name))
    for made in list(tmp_path.iterdir()):
        shutil.rmtree(made)
    joined = init(folder, "--join", "-", "--node", "n2", text=join)
    assert list(tmp_path.iterdir()) == [folder] and files(folder)["slack"][0] == WEBHOOK, joined
    assert files(folder)["cluster.json"][0] == json.loads(join)["cluster.json"]
    for name in USUAL.values():
        path = folder / form.replace("ROOT", str(tmp_path)).replace("NAME", name)
        assert f"Move {folder / name} to {path}," in joined.stdout


def test_a_join_is_refused_if_a_named_file_is_missing_damaged_or_would_replace_another(tmp_path):
    whole = json.loads(move_files(tmp_path / "first", lambda name: f"our-{name}"))
    clash = whole["cluster.json"].replace("our-slack", "admin.env")
    for join, words in [({name: text for name, text in whole.items() if name != "secret"}, "no file our-secret"),
                        (whole | {"slack": "\n"}, "no URL"), (whole | {"cluster.json": clash}, "called admin.env")]:
        assert words in init(tmp_path / "second", "--join", "-", "--node", "n2", text=json.dumps(join)).stderr
    assert not (tmp_path / "second").exists()
