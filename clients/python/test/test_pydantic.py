import os
import unittest
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Annotated, Any
from unittest.mock import patch

from pydantic import BaseModel, BeforeValidator, Field
from test_replica import URL, call, consumers, put, wait_for

from changewell import Consumer, connect, local
from changewell.pydantic import ChangewellSettings


class Database(BaseModel):
    host: str = "localhost"
    port: int | None = 5432


class Settings(ChangewellSettings, env_prefix="APP_", env_nested_delimiter="__"):
    debug: bool = True
    hosts: list[str] = Field([])
    db: Database = Database()
    region: str = Field("eu", alias="AWS_REGION")


def read(values: dict[str, object], settings: type[ChangewellSettings] = Settings) -> dict[str, Any]:
    snapshot = local({"env": values}).replica.snapshot
    return settings.from_snapshot(snapshot, "env").model_dump(exclude_defaults=True)


class PydanticTest(unittest.TestCase):
    def test_reads_the_keys_of_an_env_file_like_the_file(self) -> None:
        lines = {"APP_DEBUG": "false", "APP_HOSTS": '["a"]', "APP_DB__HOST": "db", "AWS_REGION": "us"}
        with TemporaryDirectory() as folder:
            path = Path(folder, ".env")
            path.write_text("".join(f"{name}='{text}'\n" for name, text in lines.items()))
            from_file = Settings(_env_file=path).model_dump(exclude_defaults=True)  # type: ignore[call-arg]
        self.assertEqual(from_file, {"debug": False, "hosts": ["a"], "db": {"host": "db"}, "region": "us"})
        with self.assertNoLogs("changewell"):
            self.assertEqual(read({**lines, "OTHER": "1"}), from_file)

    def test_reads_json_values_and_dotted_keys_without_the_prefix(self) -> None:
        values = {"debug": False, "hosts": ["a"], "db": {"host": "db"}, "db.port": None}
        self.assertEqual(read(values), {"debug": False, "hosts": ["a"], "db": {"host": "db", "port": None}})

    def test_passes_other_text_to_the_validator_of_a_list(self) -> None:
        class Split(ChangewellSettings):
            hosts: Annotated[list[str], BeforeValidator(lambda text: text.split(","))]

        self.assertEqual(read({"hosts": "a,b"}, Split), {"hosts": ["a", "b"]})
        with self.assertRaisesRegex(ValueError, "^env/hosts: Input should be a valid list$"):
            read({"APP_HOSTS": "a,b"})

    def test_does_not_parse_the_text_of_a_field_that_accepts_text(self) -> None:
        class Either(ChangewellSettings):
            ids: str | list[str]

        for text in ("123", "null", '["a"]'):
            self.assertEqual(read({"ids": text}, Either), {"ids": text})

    def test_warns_once_of_each_key_without_an_effect(self) -> None:
        with self.assertLogs("changewell") as logs:
            snapshot = local(
                {"env": {"APP_DEBGU": 1, "db.hots": 1, "debug": 1, "APP_DEBUG": 0}}
            ).replica.snapshot
            for _ in range(2):
                self.assertFalse(Settings.from_snapshot(snapshot, "env").debug)
        expected = [
            "env/APP_DEBGU matches no field of Settings, and has no effect",
            "env/db.hots matches no field of Settings, and has no effect",
            "env/debug has no effect, because another key overrides it",
        ]
        self.assertEqual([each.getMessage() for each in logs.records], expected)

    def test_fails_if_the_class_omits_the_source(self) -> None:
        class Custom(Settings):
            @classmethod
            def settings_customise_sources(cls, *_: Any, **sources: Any) -> Any:
                return (sources["env_settings"],)

        with self.assertRaisesRegex(TypeError, "Custom.settings_customise_sources"):
            read({"debug": False}, Custom)

    @patch.dict(os.environ, APP_DB__PORT="2")
    def test_rejects_only_the_write_that_a_variable_overrides(self) -> None:
        def rejection_at(revision: int) -> Any:
            replica.reached(revision, 60)
            wait_for(
                lambda: any(
                    each.get("rejected", each)["revision"] == revision for each in consumers("hidden")
                )
            )
            return consumers("hidden")[0].get("rejected", {}).get("reason")

        revision = put("APP_DB__PORT", 7)
        self.addCleanup(call, "DELETE", "/collections/settings/keys/APP_DB__PORT")
        options = {"url": URL, "folder": None, "consumer": Consumer("hidden")}
        with (
            self.assertLogs("changewell"),
            connect(
                "acme", validate=lambda each: Settings.from_snapshot(each, "settings"), **options
            ) as replica,
        ):
            self.assertIsNone(rejection_at(revision), "the start is no write")
            self.assertRegex(
                rejection_at(put("APP_DB__PORT", 8)), "^settings/APP_DB__PORT has no effect.* variable"
            )
            self.assertIsNone(rejection_at(put("APP_DB__HOST", "db")))
            self.assertIsNone(rejection_at(put("APP_DB__PORT", 2)), "the variable has the same value")
