@echo off
rem Installs, runs and tests this project on Windows. `.\run.cmd help` lists the commands.
setlocal
set "program=%~dp0.steadfast\steadfast.exe"
for %%p in (steadfast.cmd steadfast.exe) do if exist "%%~$PATH:p" set "program=%%~$PATH:p"
if not exist "%program%" (
    echo run: the command steadfast is not on the PATH; install Steadfast first 1>&2
    exit /b 1
)
"%program%" project --script "%~f0" @PROJECT_FLAGS@ -- %*
exit /b %errorlevel%
