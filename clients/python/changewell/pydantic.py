"""Reads a collection into pydantic-settings. Only this module needs that package."""

from collections.abc import Iterator
from contextvars import ContextVar
from typing import TypeVar

from pydantic import AliasChoices, AliasPath, ValidationError
from pydantic_settings import BaseSettings, InitSettingsSource, PydanticBaseSettingsSource

from ._error import ChangewellError
from ._snapshot import Snapshot

__all__ = ["ChangewellSettings", "ChangewellSource"]

_Settings = TypeVar("_Settings", bound="ChangewellSettings")
_source: ContextVar["ChangewellSource | None"] = ContextVar("changewell_source", default=None)


class ChangewellSource(InitSettingsSource):
    """Gives each field the key with its name or alias, and opens sealed values. Ignores other keys."""

    def __init__(self, settings_cls: type[BaseSettings], snapshot: Snapshot, collection: str) -> None:
        if collection not in snapshot.collections:
            raise ChangewellError("COLLECTION_NOT_FOUND", f"The collection {collection!r} does not exist")
        keys = snapshot.collection(collection)
        is_exact = settings_cls.model_config.get("case_sensitive")
        by_lower_case = {} if is_exact else {key.lower(): key for key in sorted(keys)}
        values = {}
        for name in _names_of(settings_cls):
            key = name if name in keys else by_lower_case.get(name.lower())
            if key is not None:
                values[name] = snapshot.unseal(collection, key)
        super().__init__(settings_cls, values)

    def __repr__(self) -> str:
        return "ChangewellSource()"  # The base class would print secrets.


class ChangewellSettings(BaseSettings):
    """Settings that can be read from a snapshot. All standard sources override its values."""

    @classmethod
    def from_snapshot(cls: type[_Settings], snapshot: Snapshot, collection: str) -> _Settings:
        """Raise ValueError for invalid values. Its message quotes no input, so `validate` can report it."""
        token = _source.set(ChangewellSource(cls, snapshot, collection))
        try:
            return cls()
        except ValidationError as error:
            faults = error.errors()
        finally:
            _source.reset(token)
        has_secret = any(value.is_sealed for value in snapshot.collection(collection).values())
        reasons = []
        for fault in faults:
            # The message of a custom validator, or the name of a member, could be part of a secret.
            path, reason = (fault["loc"][:1], fault["type"]) if has_secret else (fault["loc"], fault["msg"])
            reasons.append(f"{'/'.join([collection, *map(str, path)])}: {reason}")
        raise ValueError("; ".join(reasons))

    @classmethod
    def settings_customise_sources(
        cls,
        settings_cls: type[BaseSettings],
        init_settings: PydanticBaseSettingsSource,
        env_settings: PydanticBaseSettingsSource,
        dotenv_settings: PydanticBaseSettingsSource,
        file_secret_settings: PydanticBaseSettingsSource,
    ) -> tuple[PydanticBaseSettingsSource, ...]:
        standard = (init_settings, env_settings, dotenv_settings, file_secret_settings)
        source = _source.get()
        return (*standard, source) if source is not None and source.settings_cls is cls else standard


def _names_of(settings_cls: type[BaseSettings]) -> Iterator[str]:
    config = settings_cls.model_config
    for name, field in settings_cls.model_fields.items():
        alias = field.validation_alias or name
        for choice in alias.choices if isinstance(alias, AliasChoices) else [alias]:
            yield str(choice.path[0]) if isinstance(choice, AliasPath) else choice
        if config.get("populate_by_name") or config.get("validate_by_name"):
            yield name
